"""Folders for work that is moved to its place when it is whole."""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

_PREFIX = ".gradmill-scratch-"


def _abandoned_remove(folder: Path) -> None:
    """Its maker locks the folder before it writes there, so an empty one may still be in use."""
    with contextlib.suppress(OSError):
        descriptor = os.open(folder, os.O_DIRECTORY | os.O_NOFOLLOW)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if os.listdir(descriptor):
                shutil.rmtree(folder)
        finally:
            os.close(descriptor)


@contextlib.contextmanager
def folder_in(parent: str | Path) -> Iterator[Path]:
    """Makes a private folder, and removes those that killed processes have left in `parent`."""
    for earlier in Path(parent).glob(f"{_PREFIX}*"):
        _abandoned_remove(earlier)
    folder = Path(tempfile.mkdtemp(prefix=_PREFIX, dir=parent))
    descriptor = os.open(folder, os.O_DIRECTORY)
    try:
        with contextlib.suppress(OSError):  # Some file systems have no locks.
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)
        os.close(descriptor)

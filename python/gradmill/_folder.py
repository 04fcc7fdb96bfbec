"""Writes a run's job file and rows into its two folders without harming the user's own files."""

from __future__ import annotations

import contextlib
import fcntl
import filecmp
import itertools
import json
import os
import shutil
import uuid
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, Any

from ._library import call, options, text

_NAMES = ("job.json", "data.jsonl", "validation.jsonl")
# This file records the size and mtime of each file that we wrote. No other file is ever replaced.
_LIST = ".gradmill-written.json"
_ASIDE = "gradmill-old-"
_RUN_RECORDS = (
    *("state/checkpoint.cbor", "state/run.json", "provenance.json"),
    *("rollouts.jsonl", "submission.txt", "sweep.json"),
)


def _private_call(folder: Path, **action: object) -> Path:
    found = call("private_folder", text(folder), options(action))["path_hex"]
    return Path(os.fsdecode(bytes.fromhex(found or "")))


def find(folder: Path, name: str) -> Path:
    """The path of a file in a run's folder, or in its private folder if only that has it."""
    return _private_call(folder, file=name)


def _numbered_paths(folder: Path, name: str) -> Iterator[Path]:
    yield find(folder, name)
    for number in itertools.count(2):
        yield find(folder, name.replace(".", f"-{number}.", 1))


def _existing_numbered_paths(folder: Path, name: str) -> list[Path]:
    return list(itertools.takewhile(Path.exists, _numbered_paths(folder, name)))


def _size_and_mtime(path: Path) -> list[int]:
    info = path.lstat()
    return [info.st_size, info.st_mtime_ns]


def latest_job(folder: Path) -> Path:
    """The job file of the last run in the folder."""
    return [folder / "job.json", *_existing_numbered_paths(folder, "job.json")][-1]


def begun_job(folder: Path) -> dict[str, Any] | None:
    """Returns the recorded job of the run that has begun in the folder, or None without a run."""
    if not any(find(folder, name).is_file() for name in _RUN_RECORDS):
        return None
    for path in (folder / "state/run.json", folder / "submitted-job.json", latest_job(folder)):
        with contextlib.suppress(OSError, TypeError, ValueError):
            record = dict(json.loads(path.read_bytes()))
            return dict(record.get("job", record))
    return {}


class Files:
    """The files that one call writes for a run. End with `keep` or `discard`.

    Rows go to the run's private folder, unless `folder` is itself temporary.
    """

    def __init__(self, folder: Path, temporary: bool = False) -> None:
        self.used: list[Path] = []
        self._folder = folder
        self._temporary = temporary
        self._created: list[Path] = []
        self._aside: dict[Path, Path] = {}

    def _listed(self) -> dict[str, list[int]]:
        try:
            return dict(json.loads((self._folder / _LIST).read_bytes()))
        except (OSError, TypeError, ValueError):
            return {}

    def _destination(self, name: str) -> Path:
        is_private = name.endswith(".jsonl") and not self._temporary
        return _private_call(self._folder, make=True) if is_private else self._folder

    def others(self) -> list[Path]:
        """Returns the files that have our names but belong to earlier runs or to the user."""
        found = (path for name in _NAMES for path in _existing_numbered_paths(self._folder, name))
        return [path for path in found if path not in self.used]

    def set_aside(self, inputs: Sequence[Path]) -> None:
        """Moves the files that we wrote earlier out of the way, unless the new job reads them."""
        listed, read = self._listed(), {path.resolve() for path in inputs}
        for path in self.others():
            if path.resolve() in read:
                self.used.append(path)
            elif listed.get(path.name) != _size_and_mtime(path):
                continue
            elif path.parent == self._folder:
                # The library removes these when a run finishes, so a crash leaves no litter.
                (self._folder / "state").mkdir(exist_ok=True)
                self._aside[path] = path.replace(self._folder / "state" / (_ASIDE + path.name))
            else:
                self._aside[path] = path.replace(path.with_name(f"old-{path.name}"))

    @contextlib.contextmanager
    def new(self, name: str) -> Iterator[IO[bytes]]:
        """Writes a file and appends its path to `used`.

        An existing file is never replaced, since a stopped run may need it. An identical one is
        reused, and otherwise the new one gets a numbered name.
        """
        # A run of an earlier release has its rows in its own folder, and may have no other.
        is_here = name in self._listed() and (self._folder / name).exists()
        scratch = self._folder if is_here else self._destination(name)
        # The library removes a file of such a name once nobody has it locked.
        partial = scratch / f".{name}.gradmill-draft-{uuid.uuid4().hex[:6]}"
        try:
            with partial.open("xb") as file:
                with contextlib.suppress(OSError):  # Some file systems have no locks.
                    fcntl.flock(file, fcntl.LOCK_EX)
                yield file
                file.flush()
                self.used.append(self._place(partial, name))
        finally:
            partial.unlink(missing_ok=True)

    def _place(self, partial: Path, name: str) -> Path:
        for path in _numbered_paths(self._folder, name):
            if not os.path.lexists(path):
                path = self._destination(name) / path.name
                self._created.append(path)
                shutil.move(partial, path)
                break
            if filecmp.cmp(partial, path, shallow=False):
                break
        return path

    def is_new(self, path: Path) -> bool:
        return path in self._created

    def drop(self, path: Path) -> None:
        """Undoes the call of `new` that produced this file."""
        self.used.remove(path)
        if path not in self.used and self.is_new(path):
            self._created.remove(path)
            path.unlink()

    def keep(self) -> None:
        stamps = {path.name: _size_and_mtime(path) for path in self._created if path.exists()}
        # A failure is harmless, since files that are not on the list are never replaced.
        with contextlib.suppress(OSError):
            if stamps:
                (self._folder / _LIST).write_text(json.dumps(self._listed() | stamps))
            for path, aside in self._aside.items():
                if path.parent != self._folder:
                    aside.unlink()
        _private_call(self._folder, tidy=True)

    def discard(self) -> None:
        """Deletes the new files and restores those that were set aside."""
        for path in self._created:
            path.unlink(missing_ok=True)
        for path, aside in self._aside.items():
            aside.replace(path)
        _private_call(self._folder, tidy=True)

"""Keeps the API key and invitations from the machine's other users."""

from __future__ import annotations

import contextlib
import ctypes
import os
import re
import secrets
from pathlib import Path

from ._options import TOKEN_FORM, StartError

_ARGUMENTS_FIELD = 45  # This is arg_start in /proc/PID/stat, counted from after the name.


def token_ensure(folder: Path) -> str:
    """Returns the API key that is kept in the server's locked folder, and makes it if need be."""
    path = folder / "server.token"
    with open(os.open(path, os.O_RDWR | os.O_CREAT, 0o600), "r+", errors="replace") as file:
        token = file.read().strip()
        if not token:
            token = secrets.token_hex(16)
            file.write(token)
    if not TOKEN_FORM.fullmatch(token):
        raise StartError(f"{path} has no usable key: delete it to get a new one")
    return token


def invitations_hide() -> None:
    """Overwrites invitations in the arguments that the process list shows.

    `sys.argv` is a copy, and keeps them.
    """
    with contextlib.suppress(OSError):
        fields = Path("/proc/self/stat").read_bytes().rpartition(b")")[2].split()
        start, end = map(int, fields[_ARGUMENTS_FIELD : _ARGUMENTS_FIELD + 2])
        for found in re.finditer(rb" invitation [^\0]*", ctypes.string_at(start, end - start)):
            ctypes.memset(start + found.start(), ord("*"), len(found[0]))

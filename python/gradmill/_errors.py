"""The exceptions, and which status of the library raises which."""

from __future__ import annotations

from typing import Any


class Error(Exception):
    """A call failed. `status` is the library's, such as "IO"; `result` is what is known anyway."""

    def __init__(
        self, message: str, status: str = "INTERNAL", result: dict[str, Any] | None = None
    ) -> None:
        super().__init__(message)
        self.message = message
        self.status = status
        self.result = result or {}


class InputError(Error, ValueError):
    """An argument, the job or the data is wrong or not supported."""


class NotFoundError(Error):
    """There is no such file, model or job."""


class RefusedError(Error):
    """A broker or the Hub refuses, for example for lack of credits."""


class CancelledError(Error):
    """The call was cancelled, or the job that it waited for."""


_CLASSES: dict[str, type[Error]] = {
    "USAGE": InputError,
    "INVALID": InputError,
    "UNSUPPORTED": InputError,
    "NOT_FOUND": NotFoundError,
    "REFUSED": RefusedError,
    "CANCELLED": CancelledError,
}


def error(status: str, message: str, result: dict[str, Any] | None = None) -> Error:
    return _CLASSES.get(status, Error)(message, status, result)

"""The package's exceptions, and the mapping from the C library's status codes to them."""

from __future__ import annotations

from typing import Any


class Error(Exception):
    """A call failed. `status` names the cause, such as "IO", and `result` may be partial."""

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
    """A broker or the Hub refused the request, for example for lack of credits."""


class CancelledError(Error):
    """The call, or the job that it was waiting for, was cancelled."""


_CLASSES: dict[str, type[Error]] = {
    "USAGE": InputError,
    "INVALID": InputError,
    "UNSUPPORTED": InputError,
    "OUTDATED": RefusedError,
    "NOT_FOUND": NotFoundError,
    "REFUSED": RefusedError,
    "CANCELLED": CancelledError,
}


def error(status: str, message: str, result: dict[str, Any] | None = None) -> Error:
    return _CLASSES.get(status, Error)(message, status, result)

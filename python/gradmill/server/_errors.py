"""Errors in the JSON format of OpenAI's API."""

from __future__ import annotations

from typing import Any

from starlette.exceptions import HTTPException
from starlette.responses import JSONResponse


class ApiError(HTTPException):
    """The error response to a failed request. It also describes why a job has failed."""

    def __init__(self, status: int, code: str, message: str, param: str | None = None) -> None:
        # A message may quote the request, whose JSON can hold an unpaired surrogate.
        super().__init__(status, _encodable(message))
        self.fields = {"code": code, "message": self.detail, "param": param and _encodable(param)}

    def body(self) -> dict[str, Any]:
        kind = "server_error" if self.status_code >= 500 else "invalid_request_error"
        kind = "insufficient_quota" if self.status_code == 402 else kind
        return {"error": {**self.fields, "type": kind}}

    def response(self) -> JSONResponse:
        return JSONResponse(self.body(), self.status_code, {"x-should-retry": "false"})


def _encodable(text: str) -> str:
    return text.encode(errors="replace").decode()


def invalid(param: str, message: str) -> ApiError:
    return ApiError(400, "invalid_value", f"{param}: {message}", param)


def no_credits(account: dict[str, Any], need: str = "") -> ApiError:
    """Returns the HTTP error 402 for a lack of credits.

    `account` is the broker's reply about an account, a quote or a refused job.
    """
    message = (
        f"Not enough credits: {need}the balance at the broker is {account.get('balance', 'lower')}. "
        f"To get credits: {account.get('credits_help') or 'ask its operator.'}"
    )
    return ApiError(402, "insufficient_quota", message.strip())


def doubtful(job: str) -> ApiError:
    message = (
        f"The weights of {job} are in doubt, because a worker has cheated or was contradicted. "
        "The operator can recompute them with `gradmill recheck`, or accept them with --keep."
    )
    return ApiError(409, "doubtful_weights", message)

"""Middleware that authenticates a request and limits its size before its body is read."""

from __future__ import annotations

import hashlib
import hmac

from starlette.datastructures import Headers
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from ._errors import ApiError
from ._options import Options

_JSON_MAX_BYTES = 4 << 20
_FORM_OVERHEAD_BYTES = 16 << 10


def too_large(limit_bytes: int) -> ApiError:
    return ApiError(413, "too_large", f"This request may have up to {limit_bytes >> 20} MiB.")


def _digest(text: str) -> bytes:
    return hashlib.sha256(text.encode()).digest()


def _access_error(headers: Headers, token: str) -> ApiError | None:
    scheme, _, key = headers.get("authorization", "").partition(" ")
    # Comparing digests takes constant time, and so does not reveal even the token's length.
    if hmac.compare_digest(_digest(key), _digest(token)) and scheme.lower() == "bearer":
        return None
    return ApiError(401, "invalid_api_key", "The API key is not this server's token.")


class Guard:
    def __init__(self, app: ASGIApp, options: Options, token: str) -> None:
        self._app = app
        self._token = token
        self._options = options

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            return await self._app(scope, receive, send)
        if scope["path"] == "/healthz" and scope.get("method") in ("GET", "HEAD"):
            return await PlainTextResponse("ok\n")(scope, receive, send)
        headers = Headers(scope=scope)
        is_upload = scope["path"] == "/v1/files"
        limit = self._options.max_upload_bytes if is_upload else _JSON_MAX_BYTES
        left = limit + _FORM_OVERHEAD_BYTES * is_upload

        async def receive_within_limit() -> Message:
            nonlocal left
            message = await receive()
            left -= len(message.get("body", b""))
            if left < 0:
                raise too_large(limit)
            return message

        refusal = _access_error(headers, self._token)
        if refusal is None and int(headers.get("content-length", 0)) > left:
            refusal = too_large(limit)
        await (refusal.response() if refusal else self._app)(scope, receive_within_limit, send)

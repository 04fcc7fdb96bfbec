"""Puts the server together and runs it."""

from __future__ import annotations

import contextlib
import os
import socket
import stat
import tempfile
from collections.abc import AsyncIterator

import uvicorn
from fastapi import FastAPI, Request, Response
from fastapi.concurrency import run_in_threadpool
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import HTTPException

from ._chat import Chat
from ._errors import ApiError, invalid
from ._guard import Guard
from ._jobs import Jobs
from ._options import Options
from ._routes import file_routes, job_routes, model_routes
from ._secrets import token_ensure
from ._store import Store
from ._terms import unsupported
from ._trainers import Local, Market


def _output_close() -> None:
    """Takes the file that the output goes to, if any, away from other users."""
    with contextlib.suppress(OSError):
        if stat.S_ISREG(os.fstat(1).st_mode):
            os.fchmod(1, 0o600)


def _api_error(request: Request, failure: Exception) -> ApiError:
    if isinstance(failure, ApiError):
        return failure
    if isinstance(failure, RequestValidationError):
        first = failure.errors()[0]
        if first["type"] == "json_invalid" or len(first["loc"]) < 2:
            return ApiError(400, "invalid_json", "The body must be a JSON object.")
        unknown = first["type"] == "extra_forbidden"
        message = unsupported(str(first["loc"][-1])) if unknown else first["msg"]
        return invalid(".".join(map(str, first["loc"][1:])), message)
    if isinstance(failure, HTTPException):
        detail = failure.detail
        if failure.status_code in (404, 405):
            is_api = request.url.path.startswith("/v1/")
            detail = "it is not supported" if is_api else "the base URL must end in /v1"
        message = f"{request.method} {request.url.path}: {detail}"
        return ApiError(failure.status_code, "invalid_request", message)
    cause = failure.strerror if isinstance(failure, OSError) else "see its log"
    return ApiError(500, "server_error", f"The server has failed: {cause}.")


async def _answer_error(request: Request, failure: Exception) -> Response:
    return _api_error(request, failure).response()


def _app(store: Store, options: Options) -> FastAPI:
    chat = Chat({**options.device, "adapter": options.adapter})
    trainer = Local(options, chat) if options.broker is None else Market(options)
    jobs = Jobs(store, options, trainer)

    @contextlib.asynccontextmanager
    async def lifespan(_: FastAPI) -> AsyncIterator[None]:
        jobs.resume()
        yield
        await run_in_threadpool(jobs.close)

    app = FastAPI(lifespan=lifespan, openapi_url=None, redirect_slashes=False)
    app.include_router(file_routes(store, options, jobs))
    app.include_router(job_routes(store, jobs))
    app.include_router(model_routes(store, options, jobs, chat))
    for kind in (HTTPException, RequestValidationError, Exception):
        app.add_exception_handler(kind, _answer_error)
    return app


def serve(options: Options) -> None:
    store = Store(options.folder)
    token = options.token or token_ensure(store.folder)
    # Keep temporary files in our own folder, which is cleaned at startup. Uploads and base models
    # are large, and a crash would leave them behind.
    tempfile.tempdir = os.environ["TMPDIR"] = str(store.folder / "tmp")
    config = uvicorn.Config(
        Guard(_app(store, options), options, token),
        log_level="warning",
        ws="none",
        proxy_headers=False,
        timeout_graceful_shutdown=5,
    )
    is_v6 = ":" in options.host
    family = socket.AF_INET6 if is_v6 else socket.AF_INET
    with socket.create_server((options.host, options.port), family=family) as listener:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        host = f"[{options.host}]" if is_v6 else options.host
        print(f"OPENAI_BASE_URL=http://{host}:{listener.getsockname()[1]}/v1", flush=True)
        if options.token is None:
            _output_close()
            print(f"OPENAI_API_KEY={token}", flush=True)
        uvicorn.Server(config).run([listener])

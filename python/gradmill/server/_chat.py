"""Serves chat completions, for trying a result. One model is loaded, and requests take turns."""

from __future__ import annotations

import asyncio
import contextlib
import json
import secrets
import threading
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator
from pathlib import Path

from starlette.requests import Request
from starlette.responses import JSONResponse, Response, StreamingResponse

import gradmill

from ._errors import ApiError
from ._requests import ChatRequest
from ._store import Record

_TOKENS_DEFAULT = 1024
# the library's statuses for a model or job that does not fit in memory
NO_ROOM = ("NO_MEMORY", "LIMIT")


class Reasoning(str):
    """Marks a piece of generated text as the model's reasoning, which is not part of its reply."""


class StopFilter:
    """Passes text on up to a stop sequence, and holds back what may be the start of one."""

    def __init__(self, stops: str | list[str]) -> None:
        self._stops = [stop for stop in ([stops] if isinstance(stops, str) else stops) if stop]
        self.held = ""
        self.stopped = False

    def feed(self, piece: str) -> str:
        if self.stopped:
            return ""
        text = self.held + piece
        if found := [text.index(stop) for stop in self._stops if stop in text]:
            self.stopped, self.held = True, ""
            return text[: min(found)]
        starts = (n for n in range(len(text)) if any(s.startswith(text[n:]) for s in self._stops))
        safe = next(starts, len(text))
        self.held = text[safe:]
        return text[:safe]


class Chat:
    def __init__(self, settings: Record) -> None:
        self._settings = settings
        self._lock = threading.Lock()
        self._loaded: tuple[object, gradmill.Model] | None = None
        self._barred = False
        self.loads = 0

    def _unload(self) -> None:
        if self._loaded is not None:
            self._loaded[1].close()
            self._loaded = None

    def unload(self) -> None:
        with self._lock:
            self._unload()

    @contextlib.contextmanager
    def barred(self) -> Iterator[None]:
        """Keeps any chat model unloaded inside the block, so that training has all memory."""
        self._barred = True
        try:
            self.unload()
            yield
        finally:
            self._barred = False

    def _model(self, source: str, cancel: threading.Event) -> gradmill.Model:
        if self._barred:
            raise gradmill.Error("training needs all of it", "NO_MEMORY")
        # The mtimes are part of the cache key, since a recheck replaces a job's weights in place.
        version = source, [path.stat().st_mtime_ns for path in Path(source).glob("*.safetensors")]
        if self._loaded is None or self._loaded[0] != version:
            self._unload()
            self.loads += 1
            try:
                model = gradmill.Model(source, cancel=cancel, **self._settings)
            except gradmill.NotFoundError:
                if Path(source).is_absolute():
                    raise
                gradmill.pull(source, progress=False, cancel=cancel)
                model = gradmill.Model(source, cancel=cancel, **self._settings)
            self._loaded = (version, model)
        return self._loaded[1]

    def _answer(
        self, source: str, asked: ChatRequest, emit: Callable[[str], None], cancel: threading.Event
    ) -> Record:
        stops = StopFilter(asked.stop)

        def on_text(piece: str) -> None:
            emit(stops.feed(piece))
            if stops.stopped:
                cancel.set()

        with self._lock:
            model = self._model(source, cancel)
            tokens = asked.max_completion_tokens or asked.max_tokens
            try:
                result = model.chat(
                    asked.messages,
                    on_text=on_text,
                    on_reasoning=lambda piece: emit(Reasoning(piece)),
                    cancel=cancel,
                    tokens=tokens or min(_TOKENS_DEFAULT, model.info["window"]),
                    temperature=asked.temperature,
                    top_k=asked.top_k,
                    top_p=asked.top_p,
                    chat_template_kwargs=asked.chat_template_kwargs,
                    seed=secrets.randbits(32) if asked.seed is None else asked.seed % (1 << 63),
                )
            except gradmill.Error as failure:
                if _does_not_fit(failure):
                    self._unload()
                if not (stops.stopped and failure.status == "CANCELLED"):
                    raise
                result = failure.result
        emit(stops.held)
        read, written = len(result["prompt_tokens"]), len(result["tokens"])
        usage = {
            "prompt_tokens": read,
            "completion_tokens": written,
            "total_tokens": read + written,
        }
        reason = "stop" if stops.stopped else result["finish_reason"]
        calls = [
            _tool_call_json(n, call["function"])
            for n, call in enumerate(result.get("tool_calls", []))
        ]
        reason = "tool_calls" if calls and reason == "stop" else reason
        return {"reason": reason, "usage": usage, "calls": {"tool_calls": calls} if calls else {}}

    async def _pieces(
        self, source: str, asked: ChatRequest, request: Request
    ) -> AsyncGenerator[str | Record, None]:
        """Yields pieces of text, then a record of how it ended. A disconnect stops generation."""
        loop, cancel = asyncio.get_running_loop(), threading.Event()
        queue: asyncio.Queue[str | None] = asyncio.Queue()

        def emit(piece: str) -> None:
            if piece:
                loop.call_soon_threadsafe(queue.put_nowait, piece)

        def ended(task: asyncio.Future[Record]) -> None:
            queue.put_nowait(None)
            if not task.cancelled():
                # Retrieve the exception, or asyncio would log it when the client has disconnected.
                task.exception()

        answer = loop.run_in_executor(None, self._answer, source, asked, emit, cancel)
        answer.add_done_callback(ended)
        leaving = asyncio.ensure_future(request.receive())
        leaving.add_done_callback(lambda _: cancel.set())
        try:
            while (piece := await queue.get()) is not None:
                yield piece
            yield await answer
        except gradmill.Error as failure:
            raise _api_error(failure) from None
        finally:
            leaving.cancel()

    async def complete(self, source: str, asked: ChatRequest, request: Request) -> Response:
        head = {
            "id": f"chatcmpl-{secrets.token_hex(12)}",
            "created": int(time.time()),
            "model": asked.model,
        }
        pieces = self._pieces(source, asked, request)
        # Await the first piece before responding, so that an early error can still set the HTTP
        # status.
        first = await pieces.__anext__()
        if asked.stream:
            events = _stream(head, first, pieces, bool(asked.stream_options.include_usage))
            return StreamingResponse(events, media_type="text/event-stream")
        *texts, end = [first, *[piece async for piece in pieces]]
        assert isinstance(end, dict)
        content = "".join(str(text) for text in texts if not isinstance(text, Reasoning))
        message = {"role": "assistant", "content": content, "refusal": None, **end["calls"]}
        if reasoning := "".join(text for text in texts if isinstance(text, Reasoning)):
            message["reasoning_content"] = reasoning
        choice = {"index": 0, "message": message, "finish_reason": end["reason"], "logprobs": None}
        return JSONResponse(
            {**head, "object": "chat.completion", "choices": [choice], "usage": end["usage"]}
        )


def _tool_call_json(index: int, function: Record) -> Record:
    function = {**function, "arguments": json.dumps(function["arguments"])}
    name = f"call_{secrets.token_hex(12)}"
    return {"index": index, "id": name, "type": "function", "function": function}


def _is_too_long(failure: gradmill.Error) -> bool:
    return failure.status == "LIMIT" and "window" in failure.message


def _does_not_fit(failure: gradmill.Error) -> bool:
    return failure.status in NO_ROOM and not _is_too_long(failure)


def _api_error(failure: gradmill.Error) -> ApiError:
    if _does_not_fit(failure):
        message = (
            f"The model does not fit into the free memory: {failure.message}. Try again when no "
            "job is training here. The operator can also choose a larger --device, train through "
            "a --broker, or serve the result files on another machine."
        )
        return ApiError(503, "insufficient_memory", message)
    if _is_too_long(failure):
        return ApiError(400, "context_length_exceeded", failure.message, "messages")
    is_clients = isinstance(failure, (gradmill.InputError, gradmill.CancelledError))
    return ApiError(400 if is_clients else 500, failure.status.lower(), failure.message)


async def _stream(
    head: Record, piece: str | Record, rest: AsyncIterator[str | Record], with_usage: bool
) -> AsyncIterator[str]:
    def chunk(**fields: object) -> str:
        return f"data: {json.dumps({**head, 'object': 'chat.completion.chunk', **fields})}\n\n"

    def delta(reason: str | None = None, **fields: object) -> str:
        return chunk(choices=[{"index": 0, "delta": fields, "finish_reason": reason}])

    yield delta(role="assistant", content="")
    try:
        while isinstance(piece, str):
            reasons = isinstance(piece, Reasoning)
            yield delta(reasoning_content=piece) if reasons else delta(content=piece)
            piece = await rest.__anext__()
    except ApiError as failure:
        yield f"data: {json.dumps(failure.body())}\n\n"
        return
    yield delta(piece["reason"], **piece["calls"])
    if with_usage:
        yield chunk(choices=[], usage=piece["usage"])
    yield "data: [DONE]\n\n"

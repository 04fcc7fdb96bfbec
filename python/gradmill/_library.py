"""Calls libgradmill through ctypes.

Each call runs in its own thread, because Python handles Ctrl-C only in the main thread, and never
during a C call. Meanwhile the caller's thread handles the call's events.
"""

from __future__ import annotations

import contextlib
import ctypes
import decimal
import json
import logging
import os
import queue
import threading
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Protocol, Union

from . import _terms
from ._errors import error

Record = dict[str, Any]
Listener = Callable[[Record], object]
Reword = Callable[[str], str]
# A ToolRunner returns, for each tool call, its result as text and whether it failed.
ToolRunner = Callable[[Sequence[Record]], Sequence[tuple[str, bool]]]
StrPath = Union[str, "os.PathLike[str]"]


class Scorer(Protocol):
    """Returns the rewards of all answers in a batch for names[0], then for names[1], and so on."""

    names: list[str]

    def __call__(self, batch: Record) -> list[float]: ...


logger = logging.getLogger("gradmill")

_POLL_S = 0.05
_CALLBACK = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_void_p)
_REWARD = ctypes.CFUNCTYPE(
    ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.POINTER(ctypes.c_double), ctypes.c_size_t
)
_TOOLS = ctypes.CFUNCTYPE(
    ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_size_t
)
_CANCELLED = 18  # GRADMILL_CANCELLED in enum gradmill_status


def _load() -> ctypes.CDLL:
    beside = sorted(Path(__file__).parent.glob("libgradmill.so*"))
    path = os.environ.get("GRADMILL_LIBRARY") or str(beside[0] if beside else "libgradmill.so")
    try:
        library = ctypes.CDLL(path)
    except OSError as cause:
        raise ImportError(
            f"cannot load libgradmill ({cause}); install the wheel, or set GRADMILL_LIBRARY"
        ) from None
    for name in ("version", "status_name", "context_error", "record_json"):
        getattr(library, f"gradmill_{name}").restype = ctypes.c_char_p
    library.gradmill_context_new.restype = _Pointer
    library.gradmill_context_result.restype = _Pointer
    return library


class _Pointer(ctypes.c_void_p):
    """A subclass, since ctypes turns a plain c_void_p into an int and passes that on as 32 bits."""


_c = _load()


def version() -> str:
    return str(_c.gradmill_version().decode())


def _record_to_dict(pointer: ctypes.c_void_p) -> Record:
    return dict(json.loads(_c.gradmill_record_json(pointer).decode(errors="replace")))


def text(value: object) -> bytes:
    """Encodes a path, number or string as an argument for the C library."""
    if isinstance(value, os.PathLike):
        value = os.fsdecode(value)
    elif isinstance(value, float):
        # The library does not parse amounts of credits in a form like 1e-05.
        value = format(decimal.Decimal(str(value)), "f")
    if "\0" in str(value):
        raise error("USAGE", "an argument contains a null character")
    try:
        return str(value).encode(errors="surrogateescape")
    except UnicodeError as cause:
        raise error("USAGE", f"an argument is not valid Unicode: {cause}") from None


def options(keywords: Mapping[str, object]) -> object:
    """Turns keyword arguments into the C library's array of options.

    True gives a switch, None and False are left out, and a list repeats the option.
    """
    words = []
    for keyword, given in keywords.items():
        # A trailing underscore avoids a Python keyword, as in for_="8h".
        name = text(keyword.rstrip("_").replace("_", "-"))
        for value in given if isinstance(given, (list, tuple)) else [given]:
            if value is not None and value is not False:
                words.append(name if value is True else name + b"=" + text(value))
    return (ctypes.c_char_p * (len(words) + 1))(*words, None)


def _free(kind: str, pointer: _Pointer, pid: int) -> None:
    if os.getpid() == pid:  # In a forked child, closing would wait for threads that do not exist.
        getattr(_c, f"gradmill_{kind}_close")(pointer)


def _refuse_fork(pid: int) -> None:
    if os.getpid() != pid:
        raise error(
            "USAGE",
            "a forked process cannot use its parent's objects, nor a broker once its parent has; "
            'start it with multiprocessing.get_context("spawn")',
        )


class Handle:
    """A C object (model, broker or worker), freed once it is closed and no call is using it."""

    # The process that first used nng, the network library, which aborts in a forked child.
    _network_pid = 0

    def __init__(self, kind: str, *, exclusive: bool = False) -> None:
        self._pid = os.getpid()
        if kind != "model":
            Handle._network_pid = Handle._network_pid or self._pid
            _refuse_fork(Handle._network_pid)
        self.kind = kind
        self.pointer = _Pointer()
        self.turn = threading.Lock() if exclusive else None
        self._lock = threading.Lock()
        self._users = 0
        self._closed = False
        self._free = weakref.finalize(self, _free, kind, self.pointer, self._pid)
        self._free.atexit = False  # At exit, a daemon thread may still be using the object.

    def open(
        self, name: object, keywords: Mapping[str, object], cancel: threading.Event | None = None
    ) -> Record:
        first = None if name is None else text(name)
        place = ctypes.byref(self.pointer)
        # The call holds on to `self`, in case it outlives a caller who pressed Ctrl-C twice.
        return _Call(f"{self.kind}_open", (first, options(keywords), place), self).run(cancel, None)

    @contextlib.contextmanager
    def used(self) -> Iterator[_Pointer]:
        _refuse_fork(self._pid)
        with self._lock:
            if self._closed:
                raise error("USAGE", f"the {self.kind} is closed")
            self._users += 1
        try:
            yield self.pointer
        finally:
            with self._lock:
                self._users -= 1
                if self._closed and self._users == 0:
                    self._free()

    def tell(self, verb: str) -> None:
        with self.used() as pointer:
            getattr(_c, f"gradmill_{self.kind}_{verb}")(pointer)

    def close(self) -> None:
        with self._lock:
            self._closed = True
            if self._users == 0:
                self._free()


class _Call:
    def __init__(
        self, name: str, arguments: tuple[object, ...], handle: Handle | None, reword: Reword = str
    ) -> None:
        self._function = getattr(_c, f"gradmill_{name}")
        self._arguments = arguments
        self._handle = handle
        self._reword = reword
        self._events: queue.SimpleQueue[Record | None] = queue.SimpleQueue()
        # Events and requests are acknowledged on separate queues, since other library threads may
        # emit events while a reward function or a tool runs.
        self._handled: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._answered: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._ended = threading.Event()
        self._cancelled = False
        self._abandoned = False
        self.scorer: Scorer | None = None
        self.tools: ToolRunner | None = None
        self._result: Record = {}
        self._failure: Exception | None = None
        self._context = _Pointer()
        self._context_lock = threading.Lock()

    def _in_python(self, message: str) -> str:
        return self._reword(_terms.options(message))

    def _on_event(self, _user: int, event: int) -> None:
        # Wait until the listener has run. Then an exception in it stops the run at that very step,
        # and a checkpoint still exists when the listener is told of it.
        if not self._abandoned:
            self._events.put(_record_to_dict(_Pointer(event)))
            self._handled.get()

    def _ask(self, kind: str, batch: int) -> Any:
        """Runs the reward function or tools on the caller's thread, where Ctrl-C reaches them."""
        request = {"event": kind, **_record_to_dict(_Pointer(batch))}
        if not self._abandoned:
            self._events.put(request)
            self._answered.get()
        return request.get("reply")

    def _on_reward(self, _user: int, batch: int, rewards: Any, _count: int) -> int:
        reply = self._ask("reward", batch)
        for i, reward in enumerate(reply or ()):
            rewards[i] = reward
        return _CANCELLED if reply is None else 0

    def _on_tools(self, _user: int, batch: int, results: int, _count: int) -> int:
        reply = self._ask("tools", batch)
        for i, (content, failed) in enumerate(reply or ()):
            data = content.replace("\0", "\ufffd").encode(errors="replace")
            _c.gradmill_tool_result_set(_Pointer(results), ctypes.c_size_t(i), data, int(failed))
        return _CANCELLED if reply is None else 0

    def _cancel(self) -> None:
        with self._context_lock:
            self._cancelled = True
            if self._context:
                _c.gradmill_context_cancel(self._context)

    @contextlib.contextmanager
    def _context_opened(self) -> Iterator[_Pointer]:
        callback, reward = _CALLBACK(self._on_event), _REWARD(self._on_reward)
        tools = _TOOLS(self._on_tools)
        with self._context_lock:
            self._context = _c.gradmill_context_new(callback, None)
        if not self._context:
            raise error("NO_MEMORY", "out of memory")
        try:
            if self.scorer is not None:
                names = (ctypes.c_char_p * (len(self.scorer.names) + 1))(
                    *map(text, self.scorer.names), None
                )
                _c.gradmill_context_set_reward(self._context, reward)
                _c.gradmill_context_set_reward_names(self._context, names)
            if self.tools is not None:
                _c.gradmill_context_set_tools(self._context, tools)
            if self._cancelled:
                self._cancel()
            yield self._context
        finally:
            with self._context_lock:
                _c.gradmill_context_free(self._context)
                self._context = _Pointer()

    def _compute(self) -> None:
        with contextlib.ExitStack() as stack:
            if self._handle is not None:
                stack.enter_context(self._handle.used())
                if self._handle.turn is not None:
                    while not self._handle.turn.acquire(timeout=_POLL_S):
                        if self._cancelled:
                            raise error("CANCELLED", "cancelled")
                    stack.callback(self._handle.turn.release)
            context = stack.enter_context(self._context_opened())
            status = self._function(context, *self._arguments)
            self._result = _record_to_dict(_c.gradmill_context_result(context))
            if status != 0:
                message = _c.gradmill_context_error(context).decode(errors="replace")
                name = _c.gradmill_status_name(status).decode()
                raise error(name, self._in_python(message), self._result)

    def _thread_main(self) -> None:
        try:
            self._compute()
        except Exception as failure:  # noqa: BLE001 - raised again in the caller's thread
            self._failure = failure
        finally:
            self._ended.set()
            self._events.put(None)

    def _handle_events(self, cancel: threading.Event | None, listener: Listener | None) -> None:
        while True:
            try:
                event = self._events.get(timeout=_POLL_S)
            except queue.Empty:
                event = {}
            if event is None:
                return
            if event.get("event") == "log":
                level = logging.getLevelName(event["level"].upper())
                level = level if isinstance(level, int) else logging.INFO
                level = logging.WARNING if event.get("notice") else level
                logger.log(level, "%s", self._in_python(event["text"]))
            if event.get("event") == "reward" and self.scorer is not None:
                event["reply"] = self.scorer(event)
            elif event.get("event") == "tools" and self.tools is not None:
                event["reply"] = self.tools(event["calls"])
            elif event and listener is not None:
                listener(event)
            if cancel is not None and cancel.is_set():
                self._cancel()
            if event:
                (self._answered if "reply" in event else self._handled).put(None)

    def run(self, cancel: threading.Event | None, listener: Listener | None) -> Record:
        self._cancelled = cancel is not None and cancel.is_set()
        thread = threading.Thread(target=self._thread_main, name="gradmill")
        try:
            thread.start()
            self._handle_events(cancel, listener)
        except BaseException:
            self._cancel()
            self._abandoned = True
            self._handled.put(None)
            self._answered.put(None)
            # Wait for the cancelled call to save its checkpoint. A second Ctrl-C ends the wait, but
            # not the saving.
            while thread.is_alive() and not self._ended.wait(_POLL_S):
                pass
            raise
        thread.join()
        if self._failure is not None:
            raise self._failure.with_traceback(None)
        return self._result


def call(
    name: str,
    *arguments: object,
    cancel: threading.Event | None = None,
    listener: Listener | None = None,
    reword: Reword = str,
    scorer: Scorer | None = None,
    tools: ToolRunner | None = None,
) -> Record:
    """Calls gradmill_NAME with a new context and returns its result. A Handle must come first."""
    handle = arguments[0] if isinstance(arguments[0], Handle) else None
    if handle is not None:
        arguments = (handle.pointer, *arguments[1:])
    running = _Call(name, arguments, handle, reword)
    running.scorer, running.tools = scorer, tools
    return running.run(cancel, listener)

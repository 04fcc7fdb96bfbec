"""Turns the library's events into progress bars and metrics."""

from __future__ import annotations

import signal
import sys
import threading
import time
import warnings
from collections.abc import Callable
from typing import Any

from . import _library
from ._errors import error
from ._library import Listener, Record, Reword, Scorer, ToolRunner

Callback = Callable[[dict[str, Any]], object]

_METRICS = {
    "step": (
        *("step", "loss", "learning_rate", "grad_norm", "tokens_per_s"),
        *("reward", "reward_std", "answer_tokens", "truncated"),
    ),
    "evaluation": (
        *("step", "loss_validation"),
        *("reward_validation", "answer_tokens_validation", "truncated_validation"),
    ),
}
_LOSSES = ("loss", "loss_validation", "reward_validation")


def _metrics(event: Record) -> Record:
    metrics = {name: event.get(name) for name in _METRICS[event["event"]]}
    metrics.update({name: value for name, value in event.items() if "/" in name})
    for name, value in (event.get("rewards") or {}).items():
        metrics[f"rewards_{name}"] = value
    return {name: value for name, value in metrics.items() if value is not None}


def _rollout_order_key(metrics: Record) -> tuple[int, bool]:
    return metrics["step"], "truncated_validation" in metrics


def _progress_unit(event: Record) -> str:
    return "round" if event.get("replicas") else "step"


def _is_interactive() -> bool:
    shell = sys.modules["IPython"].get_ipython() if "IPython" in sys.modules else None
    return hasattr(shell, "kernel") or (sys.stderr is not None and sys.stderr.isatty())


class Progress:
    """Reports one operation's progress through bars and callbacks, and lets the user cancel it."""

    def __init__(
        self,
        bars: bool | None,
        cancel: threading.Event | None,
        on_event: Listener | None,
        callback: Callback | None = None,
    ) -> None:
        for name, function in (("callback", callback), ("on_event", on_event)):
            if function is not None and not callable(function):
                raise error("USAGE", f"{name} must be a function")
        self.history: list[Record] = []
        self.scorer: Scorer | None = None
        self.tools: ToolRunner | None = None
        self._bars = _is_interactive() if bars is None else bars
        self._cancel = cancel
        self._on_event = on_event
        self._callback = callback
        self._bar: Any = None
        self._title = ""
        self._losses: Record = {}
        self._waiting = ""

    def call(self, name: str, *arguments: object, reword: Reword = str) -> Record:
        try:
            return _library.call(
                name,
                *arguments,
                cancel=self._cancel,
                listener=self._hear,
                reword=reword,
                scorer=self.scorer,
                tools=self.tools,
            )
        finally:
            self.end_bar()

    def check(self) -> None:
        if self._cancel is not None and self._cancel.is_set():
            raise error("CANCELLED", "cancelled")

    def show(self, title: str, done: int, total: int | None, unit: str) -> None:
        if not self._bars:
            return
        if self._bar is None or title != self._title:
            self.end_bar()
            with warnings.catch_warnings():
                # This hides tqdm's warning that a notebook without ipywidgets gets a text bar.
                warnings.simplefilter("ignore")
                from tqdm.auto import tqdm
            self._title = title
            self._bar = tqdm(
                desc=title, total=total, initial=done, unit=unit, unit_scale=unit == "B"
            )
        self._bar.total = total
        self._bar.set_postfix(self._losses, refresh=False)
        self._bar.update(done - self._bar.n)

    def end_bar(self) -> None:
        if self._bar is not None:
            self._bar.close()
            self._bar = None

    def note_waiting(self, status: Record) -> None:
        """Logs why the job is waiting, since one that lacks credits would just seem slow."""
        reason = status.get("waiting") or ""
        if reason and reason != self._waiting:
            _library.logger.warning("%s", reason)
        self._waiting = reason

    def _hear(self, event: Record) -> None:
        kind = event["event"]
        if kind in _METRICS:
            metrics = _metrics(event)
            # A GRPO job can be rolled back, so drop the history of steps that are being repeated.
            if metrics.keys() & {"truncated", "truncated_validation"}:
                while self.history and _rollout_order_key(self.history[-1]) >= _rollout_order_key(
                    metrics
                ):
                    self.history.pop()
            self.history.append(metrics)
            shown = ("reward", "answer_tokens") if "reward" in metrics else _LOSSES
            self._losses.update({name: metrics[name] for name in shown if name in metrics})
            if kind == "step":
                self.show("training", event["step"], event["steps"], _progress_unit(event))
            if self._callback is not None:
                self._callback(dict(metrics))  # Pass a copy, since wandb.log modifies its argument.
        elif kind == "inner_step":
            self._losses["loss"] = event["loss"]
            self.show("training", event["step"], event["steps"], _progress_unit(event))
        elif kind == "answer":
            self.show("generating", event["done"], event["answers"], " answers")
        elif kind == "progress":
            self.show(event["model"], event["done"], event["records"], " records")
        elif kind == "transfer":
            self.show(event["what"], event["bytes"], event["total_bytes"] or None, "B")
        elif kind == "status":
            self.note_waiting(event)
            if self._bar is None:
                self.show("training", 0, event["steps"], _progress_unit(event))
        if self._on_event is not None:
            self._on_event(event)


def interrupt_on_signals() -> None:
    """Lets a command clean up after SIGTERM, as it does after Ctrl-C.

    `gradmill` passes Ctrl-C on as SIGTERM, so signals within two seconds count as one.
    """
    heard: list[float] = []

    def interrupt(*_: object) -> None:
        if not heard or time.monotonic() - heard[-1] > 2:
            heard.append(time.monotonic())
            raise KeyboardInterrupt

    for number in (signal.SIGINT, signal.SIGTERM):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, interrupt)

"""Supports training as a batch job under a scheduler such as Slurm.

The C library installs no signal handlers, so this module does.
"""

from __future__ import annotations

import contextlib
import signal
import threading
from collections.abc import Iterator, Mapping

from ._errors import CancelledError, error

OPTIONS = ("for_", "until", "grace")


class Batch:
    """Holds whether one library call has a time limit, and the event that cancels the call."""

    def __init__(self, settings: Mapping[str, object], cancel: threading.Event | None) -> None:
        self.limited = any(settings.get(name) is not None for name in OPTIONS)
        self.cancel = threading.Event() if cancel is None else cancel
        self._signalled = False

    def _hear(self, _number: int, _frame: object) -> None:
        self._signalled = True
        self.cancel.set()

    @contextlib.contextmanager
    def signals_taken(self) -> Iterator[None]:
        """Makes SIGTERM and SIGUSR1 preempt a timed call, unless the program handles them."""
        takes = self.limited and threading.current_thread() is threading.main_thread()
        numbers = (signal.SIGTERM, signal.SIGUSR1) if takes else ()
        taken = [number for number in numbers if signal.getsignal(number) == signal.SIG_DFL]
        for number in taken:
            signal.signal(number, self._hear)
        try:
            yield
        except CancelledError as stop:
            if self._signalled:
                raise error("PREEMPTED", stop.message, stop.result) from None
            raise
        finally:
            for number in taken:
                signal.signal(number, signal.SIG_DFL)

"""Buying training from a broker, and selling this machine's time to one."""

from __future__ import annotations

import threading
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from . import _reward, _sweep
from ._errors import Error, error
from ._job import JobFile
from ._library import Handle, Listener, Record, StrPath, call, logger, options, text
from ._local import Closing, Run
from ._progress import Callback, Progress
from ._sweep import Sweep

SUBMIT_OPTIONS = ("budget", "max_price", "redo", "workers", "second", "pay", "priority", "id")


def _job_file_for_submit(
    job: StrPath | None, settings: Record, progress: Progress, out: StrPath | None = None
) -> JobFile:
    if "overwrite" in settings:
        raise error("USAGE", 'unknown keyword "overwrite"; another out= starts a job anew')
    if "sweep" in settings:
        raise error("USAGE", 'unknown keyword "sweep"; Broker.sweep runs a sweep')
    # The library takes one comma-separated list. Repeating the option would keep only the last
    # worker.
    if isinstance(settings.get("workers"), (list, tuple)):
        settings["workers"] = ",".join(settings["workers"])
    return JobFile(job, settings, SUBMIT_OPTIONS, progress, None if out is None else Path(out))


def _reward_set(order: JobFile, watch: Progress, reward: _reward.Reward | None) -> None:
    if reward is not None and not order.rewarded:
        raise error("USAGE", 'reward= needs objective="grpo"')
    watch.scorer = None if reward is None else _reward.Scorer(reward, "the same call")


def join(line: str, *, cancel: threading.Event | None = None, **settings: Any) -> Record:
    """Joins a broker, and remembers it and your key, as `gradmill join` does."""
    return call("join", text(line), options(settings), cancel=cancel)


class Broker(Closing):
    """A connection to a broker, given its invitation or address line.

    Without one, it is the broker that `gradmill join` saved.
    """

    def __init__(
        self, line: str | None = None, *, cancel: threading.Event | None = None, **settings: Any
    ) -> None:
        self._handle = Handle("broker")
        self.info = self._handle.open(line, settings, cancel)

    def submit(
        self,
        job: StrPath | None = None,
        *,
        reward: _reward.Reward | None = None,
        out: StrPath | None = None,
        callback: Callback | None = None,
        progress: bool | None = None,
        cancel: threading.Event | None = None,
        on_event: Listener | None = None,
        **settings: Any,
    ) -> Job:
        """Uploads and starts a job, given as for `train`. It may spend `budget` credits.

        With `objective="grpo"` or `"generate"`, this process sends the job its input step by step,
        and the call returns only when the job has ended. `reward` and `callback` are as for
        `train`. The generated answers go to the folder `out`. After an interruption, repeat the
        same call to continue the job.
        """
        watch = Progress(progress, cancel, on_event, callback)
        order = _job_file_for_submit(job, settings, watch, out)
        _reward_set(order, watch, reward)
        result = order.call_once("broker_submit", self._handle, out=out)
        watch.note_waiting(result)
        bought = Job(self, result["job"], result)
        if order.rewarded and out is not None:
            bought._history, bought._rewards = watch.history, Path(out).absolute()
        return bought

    def train(self, job: StrPath | None = None, *, out: StrPath, **settings: Any) -> Run:
        """Submits a job as `submit` does, waits, fetches its weights into `out` and verifies them.

        After an interruption, the same call attaches to the job.
        """
        shown = {name: settings.get(name) for name in ("progress", "cancel", "on_event")}
        bought = self.submit(job, out=Path(out).expanduser(), **settings)
        if bought.submission.get("awaited"):  # GRPO and generation jobs have already ended by now.
            bought.wait(callback=settings.get("callback"), **shown)
        run = bought.fetch(out, **shown)
        bought.verify()
        return run

    def sweep(
        self,
        job: StrPath | None = None,
        *,
        sweep: Mapping[str, Iterable[Any]],
        out: StrPath,
        reward: _reward.Reward | None = None,
        progress: bool | None = None,
        cancel: threading.Event | None = None,
        on_event: Listener | None = None,
        **settings: Any,
    ) -> Sweep:
        """Trains a job for each combination of values, such as `sweep={"lr": [1e-4, 3e-4]}`.

        Each job is fetched into a subfolder of `out`, and all share the `budget`. A failed job is
        only logged, unless all fail or some weights cannot be trusted. After an interruption,
        repeat the same call to continue.
        """

        def hear(event: Record) -> None:
            if event["event"] == "sweep_progress":
                watch.show("sweep", event["step"], event["steps"], "step")
            if on_event is not None:
                on_event(event)

        folder = Path(out).expanduser().absolute()
        watch = Progress(progress, cancel, hear)
        order = _job_file_for_submit(job, settings, watch, folder)
        _reward_set(order, watch, reward)
        axes = _sweep.axes(sweep)
        try:
            result = order.call_once("broker_submit", self._handle, out=folder, sweep=axes)
        except Error as failure:
            if not _sweep.is_partial(failure):
                raise
            logger.warning("%s", failure.message)
            result = failure.result
        return _sweep.read(folder, result)

    def quote(
        self,
        job: StrPath | None = None,
        *,
        progress: bool | None = None,
        cancel: threading.Event | None = None,
        on_event: Listener | None = None,
        **settings: Any,
    ) -> Record:
        """Estimates the cost and duration of `submit` or `sweep`, without uploading anything."""
        for name in ("reward", "out", "callback"):
            settings.pop(name, None)
        sweep = settings.pop("sweep", None)
        axes = None if sweep is None else _sweep.axes(sweep)
        order = _job_file_for_submit(job, settings, Progress(progress, cancel, on_event))
        return order.call_once("broker_submit", self._handle, dry_run=True, sweep=axes)

    def job(self, id: str) -> Job:
        """Returns the job with this id, id prefix or name."""
        return Job(self, call("job_status", self._handle, text(id))["job"])

    def jobs(self) -> list[Record]:
        """Returns the status of each job, the oldest first."""
        return list(call("broker_jobs", self._handle)["jobs"])

    def account(self) -> Record:
        """Returns your key and balance, and the broker's price."""
        return call("broker_account", self._handle)

    def terms(self) -> Record:
        """Returns the broker's price, fee and rules, and the changes that it has announced."""
        return call("broker_terms", self._handle, None)

    def ledger(self, **settings: Any) -> list[Record]:
        """Returns your ledger entries. `keep` names a folder for the signed originals."""
        events: list[Record] = []
        call("broker_ledger", self._handle, None, options(settings), listener=events.append)
        return [event for event in events if event["event"] == "entry"]

    def statement(self, first: str | None = None, last: str | None = None) -> Record:
        """Sums up your ledger entries from one day or month to another, such as "2027-01"."""
        period = options({"from": first, "to": last})
        return dict(call("broker_ledger", self._handle, None, period)["statement"])

    def offers(self) -> list[Record]:
        """The devices that can be rented, as `gradmill offers --json` lists them."""
        return list(call("broker_offers", self._handle)["offers"])

    def shares(self) -> list[Record]:
        """Returns your fair share, usage and quotas in each of the broker's partitions."""
        return list(call("broker_shares", self._handle)["shares"])

    def workers(self) -> list[Record]:
        """Lists each worker's offer and earnings. Only the broker's own key is shown any."""
        return list(call("broker_workers", self._handle)["workers"])

    def explain(self, what: str) -> str:
        """Explains why a job is waiting, a lease is unpaid, or a worker's key gets no work."""
        return str(call("broker_explain", self._handle, text(what))["text"])

    def cancel_all(self, name: str | None = None) -> int:
        """Cancels your running jobs, or those with this name, and returns their number."""
        match = None if name is None else text(name)
        return int(call("broker_cancel", self._handle, match)["cancelled"])


class Job:
    """A job at a broker. It keeps running when this process ends."""

    def __init__(self, broker: Broker, id: str, submission: Record | None = None) -> None:
        self.id = id
        self.submission = submission or {}
        self._job = (broker._handle, text(id))
        self._history: list[Record] = []
        self._rewards: Path | None = None

    def __repr__(self) -> str:
        return f"Job({self.id!r})"

    def status(self) -> Record:
        """Returns the job's "state", "step", "steps", losses and cost."""
        return call("job_status", *self._job)

    def wait(
        self,
        *,
        callback: Callback | None = None,
        progress: bool | None = None,
        cancel: threading.Event | None = None,
        on_event: Listener | None = None,
    ) -> Record:
        """Returns the status once the job is done, and raises if its weights are in doubt.

        Ctrl-C and `cancel` leave the job running.
        """
        watch = Progress(progress, cancel, on_event, callback)
        # Keep a history that has validation rewards, since the broker does not know those.
        if not any("reward_validation" in m for m in self._history):
            self._history = watch.history
        return watch.call("job_watch", *self._job)

    def fetch(
        self,
        out: StrPath,
        *,
        progress: bool | None = None,
        cancel: threading.Event | None = None,
        on_event: Listener | None = None,
        **settings: Any,
    ) -> Run:
        """Downloads the latest weights into the folder `out`, or raises if they are in doubt."""
        folder = Path(out).expanduser().absolute()
        watch = Progress(progress, cancel, on_event)
        settings.setdefault("rewards", self._rewards)
        result = watch.call("job_fetch", *self._job, options({**settings, "out": folder}))
        if settings.get("overwrite") and (folder / "job.json").exists():
            logger.warning("%s had another run: its job.json is not this job's", folder)
        params = result.get("params", "")
        return Run(folder, params, result["step"], None, list(self._history), result)

    def cancel(self) -> Record:
        """Stops the job at the broker, and returns its status."""
        return call("job_cancel", *self._job)

    def budget(self, credits: float | str = 0, **settings: Any) -> Record:
        """Adds credits to the budget, or changes `max_price` and `redo`.

        The result's field "left" is the remaining budget.
        """
        return call("job_budget", *self._job, text(credits), options(settings))

    def priority(self, priority: int) -> None:
        """Sets the job's priority, from 0 to 1000. Among your own jobs, the highest runs first."""
        call("job_priority", *self._job, text(priority))

    def recheck(self, *, cancel: threading.Event | None = None, **settings: Any) -> Record:
        """Has the broker recompute the steps whose results are suspect, and returns the status.

        `wait=True` waits for the end, and raises if some steps are still suspect. `keep=True`
        accepts the weights as they are, so that `wait` and `fetch` give them.
        """
        return call("job_recheck", *self._job, options(settings), cancel=cancel)

    def verify(self, **settings: Any) -> Record:
        """Reports how the job's results were checked, as numbers and as "text".

        It raises if the weights cannot be trusted. `replay=N` recomputes N results on this machine,
        and `job=` names a job file that the job must match.
        """
        return call("job_verify", *self._job, options(settings))

    def explain(self) -> str:
        """Explains why the job is waiting."""
        return str(call("broker_explain", *self._job)["text"])


class Worker(Closing):
    """Computes a broker's tasks. Other threads may pause it and ask for its status."""

    def __init__(self, line: str | None = None, **settings: Any) -> None:
        self._handle = Handle("worker")
        self.info = self._handle.open(line, settings)

    def run(
        self, *, cancel: threading.Event | None = None, on_event: Listener | None = None
    ) -> Record:
        """Works until `cancel` or Ctrl-C, and then finishes its tasks. Call it only once."""
        return call("worker_run", self._handle, cancel=cancel, listener=on_event)

    def status(self) -> Record:
        """Returns the worker's status, as `gradmill top` shows it."""
        return call("worker_status", self._handle)

    def pause(self) -> None:
        """Gives tasks back without a penalty, and takes no others until `resume`."""
        self._handle.tell("pause")

    def resume(self) -> None:
        """Lets a paused worker take tasks again."""
        self._handle.tell("resume")

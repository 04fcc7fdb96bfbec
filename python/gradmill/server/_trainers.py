"""Runs a job to completion, locally or at a broker, resuming where an earlier process stopped."""

from __future__ import annotations

import contextlib
import re
import threading
import time
from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import TypeVar

import gradmill

from ._chat import NO_ROOM, Chat
from ._errors import ApiError, doubtful, invalid, no_credits
from ._journal import Journal
from ._options import Options
from ._requests import shown_method
from ._store import Record

_Result = TypeVar("_Result")
_WORKERS_NEEDED = (
    "The broker is open, so anybody who works for it could read the data. The server's operator "
    "must agree with --workers any, or name the workers that may read it."
)
_CHECKPOINTS_KEPT = 5  # A broker keeps this many of a job's latest checkpoints.
_RETRY_S = 2
# Retry this often even if none of our jobs ends, since other keys or the operator can free quota.
_QUOTA_RETRY_S = 300
_ACCOUNT_TIMEOUT_S = 5


class Turns:
    """A lock that jobs take in turn, with the oldest waiting job going first."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._waiting: set[int] = set()
        self._taken = False

    @contextlib.contextmanager
    def take(self, journal: Journal, stop: threading.Event) -> Iterator[None]:
        number = journal.row().private["number"]
        with self._changed:
            self._waiting.add(number)
            try:
                while self._taken or number != min(self._waiting):
                    if stop.is_set():
                        raise gradmill.CancelledError("cancelled", "CANCELLED")
                    self._changed.wait(0.2)
            finally:
                self._waiting.remove(number)
            self._taken = True
        try:
            yield
        finally:
            with self._changed:
                self._taken = False
                self._changed.notify_all()


def _dry_run_and_record(
    journal: Journal, stop: threading.Event, reading: Turns, device: Record
) -> None:
    """Validates the data with a dry run, which also fixes the settings that were left open."""
    job, private = journal.row()
    if "steps" in private:
        return
    try:
        with reading.take(journal, stop):
            plan = gradmill.dry_run(journal.job_file, **journal.control(stop), **device)
    except gradmill.Error as failure:
        if failure.result.get("fits") is not False:
            raise
        # Ignore a lack of memory here, since the job is trained later and perhaps elsewhere.
        plan = failure.result
    chosen = job["hyperparameters"] | {"batch_size": plan["batch"], "context_length": plan["seq"]}
    fields = shown_method(job["method"]["type"], chosen)
    journal.update(fields, steps=plan["steps"], tokens=plan["tokens"])


class Local:
    place = "this machine"

    def __init__(self, options: Options, chat: Chat) -> None:
        self._device = options.device
        self._chat = chat
        self._reading = Turns()
        self._training = Turns()

    def admit(self, budget: Decimal | None) -> None:
        """Accepts every job, since local training needs no budget."""

    def _train(self, journal: Journal, stop: threading.Event) -> gradmill.Run:
        # Delete any final weights. After a crash just before success was recorded, train would
        # refuse the folder.
        for weights in journal.out.glob("*.safetensors*"):
            weights.unlink()
        control = journal.control(stop)
        resume = (journal.out / "log.jsonl").exists()
        return gradmill.train(
            journal.job_file, out=journal.out, resume=resume, **control, **self._device
        )

    def run(self, journal: Journal, stop: threading.Event) -> None:
        _dry_run_and_record(journal, stop, self._reading, self._device)
        if journal.row().public["status"] == "validating_files":
            journal.advance("queued", "The files are valid. Jobs train one at a time.")
        with self._training.take(journal, stop):
            journal.advance("running", "Training has started.")
            loads = self._chat.loads
            self._chat.unload()
            try:
                run = self._train(journal, stop)
            except gradmill.Error as failure:
                if failure.status not in NO_ROOM or self._chat.loads == loads:
                    raise
                journal.say("Chat took memory that training needs, and is off for now.", "warn")
                with self._chat.barred():
                    run = self._train(journal, stop)
        if run.result.get("best_path") and run.result["best_step"] != run.step:
            journal.checkpoint(run.result["best_step"], journal.out / "best")
        journal.succeed(run.step, run.params, run.result.get("best_step"))

    def release(self, journal: Journal, stop: threading.Event) -> None:
        """Does nothing, since a local job has already stopped when `run` returns."""


def _budget_choose(quote: Record, asked: Decimal | None, most: Decimal) -> Decimal:
    """Returns the client's budget or one based on the quote, within `most`. A free job gets 0."""
    if Decimal(quote["price"]) == 0:
        return Decimal(0)
    suggested, balance = Decimal(quote["budget"]), Decimal(quote["balance"])
    least = min(asked or suggested, most)
    if Decimal(quote["cost"]) > least:
        limit = "the server's --max-budget" if least == most else "its budget"
        message = f"The job would cost {quote['cost']} {quote['currency']}; {limit} is {least:f}."
        raise ApiError(402, "budget_exceeded", message)
    if least > balance:
        raise no_credits(quote, f"the job needs a budget of {least:f}, and ")
    # Be generous, since a client cannot add to the budget later, and the rest is refunded.
    return asked or min(2 * suggested, most, balance)


def _out_of_credits(status: Record) -> ApiError:
    message = (
        f"The job's budget of {status.get('budget', 0)} has run out at step {status['step']}. "
        f"`gradmill fetch {status['job']}` gives the weights so far."
    )
    return ApiError(402, "insufficient_quota", message)


def _stopped_by_fraud(status: Record) -> ApiError:
    message = (
        f"A worker has cheated, and redoing its work would cost more than the job may spend on "
        f"that. The job was stopped at step {status['step']}. Create it again."
    )
    return ApiError(402, "redo_limit_exceeded", message)


def _weights_fingerprint(status: Record) -> list[object]:
    """Fingerprints a job's weights by the status fields that a recheck would change."""
    return [status.get(name) for name in ("cost", "rewinds", "loss_last")]


def _retry_wait(stop: threading.Event) -> None:
    if stop.wait(_RETRY_S):
        raise gradmill.CancelledError("cancelled", "CANCELLED")


class Market:
    """Trains jobs at a broker. A job's id is also its name and its idempotency key there."""

    def __init__(self, options: Options) -> None:
        self._broker = gradmill.Broker(options.broker or None, key=options.key)
        self._max_budget = options.max_budget
        self._workers = options.workers
        self._device = options.device
        self._reading = Turns()
        self._submitting = Turns()
        self._over_quota = Turns()
        info = self._broker.info
        self.place = f"the broker {info['broker_key']} with the key {info['public']}"

    def admit(self, budget: Decimal | None) -> None:
        """Refuses a job that is sure to lack credits. A slow broker is not waited for."""
        if budget is not None and budget > self._max_budget:
            raise invalid("gradmill.budget", f"this server allows up to {self._max_budget:f}")
        account: Record = {}

        def ask() -> None:
            with contextlib.suppress(gradmill.Error):
                account.update(self._broker.account())

        asking = threading.Thread(target=ask, daemon=True)
        asking.start()
        asking.join(_ACCOUNT_TIMEOUT_S)
        if account and Decimal(account["price"]) > 0:
            balance = Decimal(account["balance"])
            if balance <= 0 or balance < (budget or 0):
                raise no_credits(account)

    def _patiently(
        self, journal: Journal, stop: threading.Event, action: Callable[[], _Result]
    ) -> _Result:
        """Retries `action` while the broker is unreachable, so that an outage loses no paid job."""
        while True:
            try:
                return action()
            except gradmill.Error as failure:
                absent = failure.status in ("PEER", "TIMEOUT", "BUSY")
                if not absent or failure.result.get("state") == "failed":
                    raise
                journal.say(f"Waiting for the broker: {failure.message}", "warn")
            _retry_wait(stop)

    def _find(self, journal: Journal) -> gradmill.Job | None:
        job, private = journal.row()
        if "broker_job" in job["gradmill"]:
            return self._broker.job(job["gradmill"]["broker_job"])
        # A stored budget means that the job may have been submitted and the reply lost, so look for
        # it by name.
        for status in self._broker.jobs() if "budget" in private else []:
            if status["name"] == journal.id:
                return self._broker.job(status["job"])
        return None

    def _submit(self, journal: Journal, stop: threading.Event) -> gradmill.Job:
        control = {**journal.control(stop), "workers": self._workers}
        with self._submitting.take(journal, stop):
            private = journal.row().private
            if "budget" not in private:
                quote = self._broker.quote(journal.job_file, **control)
                if quote["needs_workers"]:
                    raise ApiError(403, "workers_needed", _WORKERS_NEEDED)
                asked = private["asked_budget"] and Decimal(private["asked_budget"])
                budget = _budget_choose(quote, asked, self._max_budget)
                journal.update({}, budget=f"{budget:f}" if budget else None)
            amount = journal.row().private["budget"]
            try:
                return self._broker.submit(
                    journal.job_file, id=journal.id, budget=amount, **control
                )
            except gradmill.Error as refusal:
                if refusal.result.get("needs_credits"):
                    raise no_credits(refusal.result, f"the job needs {amount}, and ") from None
                # Fail instead of retrying, since the job may never fit and nothing has been paid
                # yet.
                if refusal.status == "NO_SPACE":
                    raise ApiError(507, "no_space", journal.reworded(refusal.message)) from None
                raise

    def _running(self) -> int:
        return sum(status["state"] == "running" for status in self._broker.jobs())

    def _submit_in_quota(self, journal: Journal, stop: threading.Event) -> gradmill.Job:
        """Submits a job, waiting if the broker's quota of jobs is full.

        A submission reads all the data, so only the oldest waiting job retries, when another one
        ends.
        """

        def attempt() -> gradmill.Job | None:
            try:
                return self._submit(journal, stop)
            except gradmill.RefusedError as refusal:
                if not refusal.result.get("too_many_jobs"):
                    raise
            journal.advance("queued", "The job waits for room in the broker's quota of jobs.")
            return None

        if job := attempt():
            return job
        with self._over_quota.take(journal, stop):
            while True:
                running, deadline = self._running(), time.monotonic() + _QUOTA_RETRY_S
                if job := attempt():
                    return job
                while self._running() >= running and time.monotonic() < deadline:
                    _retry_wait(stop)

    def _note_cost(self, journal: Journal, status: Record) -> None:
        journal.note(**{k: status[k] for k in ("budget", "cost", "currency") if k in status})

    def _watch(self, journal: Journal, stop: threading.Event, job: gradmill.Job) -> Record:
        def hear(event: Record) -> None:
            if event["event"] == "status":
                self._note_cost(journal, event)
                if event["step"] > 0 or event["workers"]:
                    journal.advance("running", "Training has started.")
                if event["needs_credits"]:
                    raise _out_of_credits(event)
                if event.get("needs_owner") and event["state"] == "running":
                    raise _stopped_by_fraud(event)
                if event.get("waits"):
                    reason = re.sub(r"^.*?(?=waits for|paused:)", "", event["text"])
                    # Drop the elapsed time, or every second would add a new event.
                    reason = re.sub(r" since [^:]*", "", reason)
                    journal.say(f"The broker says: {reason}", "warn", key=reason.split(":")[0])
            journal.hear(event)

        return job.wait(progress=False, cancel=stop, on_event=hear)

    def _fetch(self, journal: Journal, stop: threading.Event, job: gradmill.Job) -> gradmill.Run:
        run = job.fetch(journal.out, progress=False, cancel=stop, on_event=journal.hear)
        every = journal.settings()["train"].get("save_every")
        steps = set(range(every, run.step, every)[-_CHECKPOINTS_KEPT:] if every else ())
        steps.add(run.result.get("best_step") or run.step)
        for step in sorted(steps - {run.step}):
            with contextlib.suppress(gradmill.NotFoundError):
                folder = journal.out / f"checkpoint-{step}"
                job.fetch(folder, step=step, progress=False, cancel=stop)
                journal.checkpoint(step, folder)
        return run

    def run(self, journal: Journal, stop: threading.Event) -> None:
        _dry_run_and_record(journal, stop, self._reading, self._device)
        try:
            self._buy(journal, stop)
        except gradmill.NotFoundError as failure:
            if not failure.result.get("job_lost"):
                raise
            journal.note(cost=None)
            message = (
                "The job was lost when the broker was restored from a backup. The broker's "
                "operator refunds what it cost. Create the job again."
            )
            raise ApiError(404, "job_lost", message) from None
        except gradmill.Error as failure:
            if failure.status != "UNTRUSTED" or failure.result.get("usable", True):
                raise
            raise doubtful(journal.id) from None

    def _buy(self, journal: Journal, stop: threading.Event) -> None:
        job = self._patiently(
            journal, stop, lambda: self._find(journal) or self._submit_in_quota(journal, stop)
        )
        journal.note(broker_job=job.id)
        if journal.row().public["status"] == "validating_files":
            journal.advance("queued", f"The broker has accepted the job as {job.id}.")
        status = self._patiently(journal, stop, lambda: self._watch(journal, stop, job))
        self._note_cost(journal, status)
        run = self._patiently(journal, stop, lambda: self._fetch(journal, stop, job))
        journal.update({}, version=_weights_fingerprint(status))
        journal.doubt(own=run.result["doubtful_steps"])
        journal.usable_check()
        journal.succeed(run.step, run.params, run.result.get("best_step"))

    def review(self, journal: Journal) -> Record | None:
        """Updates a finished job from the broker. Returns its status if it may have new weights."""
        shown, private = journal.row()
        status = self._broker.job(shown["gradmill"]["broker_job"]).status()
        self._note_cost(journal, status)
        if status["doubtful_steps"]:
            journal.doubt(own=status["doubtful_steps"])
        version, now = private.get("version") or [], _weights_fingerprint(status)
        is_settled = status["usable"] and not status["rechecking"] and status["state"] == "done"
        # A recheck that has changed only the cost has confirmed the weights that are here.
        if not status["usable"] or (is_settled and version[1:] == now[1:]):
            journal.update({}, usable=status["usable"])
        is_cleared = private.get("doubts", {}).get("own") and not status["doubtful_steps"]
        return status if is_settled and (is_cleared or version != now) else None

    def fetch_again(self, journal: Journal, status: Record, stop: threading.Event) -> None:
        before = journal.row().public["gradmill"]
        run = self._fetch(journal, stop, self._broker.job(status["job"]))
        journal.update({"result_files": journal.checkpoint(run.step, journal.out)})
        journal.note(params=run.params)
        journal.doubt(own=run.result["doubtful_steps"])
        journal.update({}, version=_weights_fingerprint(status), usable=True)
        if run.params != before["params"]:
            message = f"A recheck has replaced the weights with {run.params}. Download them again."
            journal.say(message, "warn")
        elif (
            before.get("doubtful_steps") and not journal.row().public["gradmill"]["doubtful_steps"]
        ):
            journal.say("A recheck has confirmed the weights.")

    def release(self, journal: Journal, stop: threading.Event) -> None:
        """Makes sure that a job that failed or was cancelled spends nothing more."""

        def cancel() -> None:
            # These errors are harmless, since a broker that removes or bans a key cancels its jobs
            # itself.
            with contextlib.suppress(gradmill.NotFoundError, gradmill.RefusedError):
                job = self._find(journal)
                if job is not None:
                    self._note_cost(journal, job.cancel())
                    journal.note(broker_job=job.id)

        self._patiently(journal, stop, cancel)

"""Creates and cancels jobs, and gives each unfinished one a thread."""

from __future__ import annotations

import errno
import hashlib
import json
import logging
import math
import os
import shutil
import sqlite3
import threading
import time
from pathlib import Path

import gradmill

from ._errors import ApiError, invalid
from ._journal import ENDED, Journal
from ._options import Options, StartError
from ._requests import JobRequest, job_file, shown_method
from ._store import FILE, JOB, MODEL, Record, Row, Store, new_id, sync
from ._trainers import Local, Market

_UNFINISHED_MAX = 100
_RETRY_WINDOW_S = 30 * 60  # OpenAI's client makes three attempts, and each may wait ten minutes.
_PAUSE_MAX_S = 60  # the longest wait between attempts, as on a full disk
_REVIEW_EVERY_S = 10
_REVIEW_WAIT_S = 0.5
_log = logging.getLogger("gradmill.server")


def _is_disk_trouble(failure: Exception) -> bool:
    if isinstance(failure, OSError):
        return failure.errno in (errno.ENOSPC, errno.EDQUOT, errno.EIO)
    if isinstance(failure, gradmill.Error):
        return failure.status == "NO_SPACE"
    return isinstance(failure, sqlite3.Error)


def _job_error(journal: Journal, failure: Exception) -> Record:
    if isinstance(failure, ApiError):
        return failure.fields
    if not isinstance(failure, (gradmill.Error, OSError)):
        _log.error("%s failed", journal.id, exc_info=failure)
    message = journal.reworded(str(failure))
    if not isinstance(failure, gradmill.Error):
        return {"code": "server_error", "message": message, "param": None}
    for param in ("validation_file", "training_file"):
        if param in message:
            return {"code": f"invalid_{param}", "message": message, "param": param}
    return {"code": failure.status.lower(), "message": message, "param": None}


class Jobs:
    def __init__(self, store: Store, options: Options, trainer: Local | Market) -> None:
        self._store = store
        self._models = options.models
        self._version = options.job_version
        self._trainer = trainer
        self._creating = threading.Lock()
        self._closing = threading.Event()
        self._active: dict[str, tuple[threading.Thread, threading.Event]] = {}
        # When each job was last checked at the broker, or infinity while a check is running.
        self._reviewed: dict[str, float] = {}
        self._replacing: set[str] = set()
        self._reviewing = threading.Lock()
        self._unfinished = store.rows(JOB, "NOT json_extract(private, '$.released')")
        for job, private in self._unfinished:
            if private["place"] != trainer.place:
                raise StartError(
                    f"{job['id']} is unfinished, and belongs to {private['place']}: start the "
                    "server as before, and let the job end or cancel it"
                )

    def resume(self) -> None:
        for job, _ in self._unfinished:
            self._start(job["id"])

    def close(self) -> None:
        """Stops all job threads. Local training saves its state, and a broker's jobs run on."""
        self._closing.set()
        active = list(self._active.values())
        for _, stop in active:
            stop.set()
        for thread, _ in active:
            thread.join()

    def _start(self, id: str) -> None:
        stop = threading.Event()
        thread = threading.Thread(target=self._attend, args=(id, stop), name=id, daemon=True)
        self._active[id] = (thread, stop)
        thread.start()

    def _train(self, journal: Journal, stop: threading.Event) -> None:
        try:
            self._trainer.run(journal, stop)
        except Exception as failure:  # Any exception must reach the client as the job's failure.
            if _is_disk_trouble(failure):
                raise
            if isinstance(failure, gradmill.Error) and failure.result.get("state") == "cancelled":
                journal.advance("cancelled", "The job was cancelled at the broker.")
            elif not stop.is_set():
                error = _job_error(journal, failure)
                journal.advance("failed", error["message"], error=error)

    def _finish(self, journal: Journal, stop: threading.Event) -> None:
        if journal.row().public["status"] not in ENDED:
            self._train(journal, stop)
        status = journal.row().public["status"]
        if status in ("failed", "cancelled"):
            self._trainer.release(journal, self._closing)
        if status in ENDED:
            journal.remove_data()
            journal.update({}, released=True)

    def _attend(self, id: str, stop: threading.Event) -> None:
        """Runs a job, retrying after errors, until it is cleaned up or the server shuts down."""
        journal, warning, pause_s = Journal(self._store, id), "", 1
        while not self._closing.is_set():
            try:
                # Record the last error only now, since a full disk may have prevented it earlier.
                if warning:
                    journal.say(warning, "warn", key="trouble")
                self._finish(journal, stop)
                break
            except Exception as failure:  # noqa: BLE001 - a broker may still be billing
                if not self._closing.is_set():
                    _log.warning("%s will be tried again: %s", id, failure)
                warning = f"The server has a problem, and the job waits until it ends: {failure}"
            (self._closing if stop.is_set() else stop).wait(pause_s)
            pause_s = min(2 * pause_s, _PAUSE_MAX_S)
        del self._active[id]

    def _review(self, market: Market, journal: Journal) -> None:
        try:
            if status := market.review(journal):
                with self._creating:
                    if not self._store.rows(MODEL, "job = ?", journal.id):
                        return
                    if user := self._user_of(journal.id):
                        message = f"The rechecked weights are not fetched while {user} needs these."
                        journal.say(message, "warn")
                        return
                    self._replacing.add(journal.id)
                market.fetch_again(journal, status, self._closing)
        except gradmill.NotFoundError:
            journal.update({}, forgotten=True)
        except (gradmill.Error, sqlite3.Error, OSError) as failure:
            _log.info("%s was not reviewed: %s", journal.id, failure)
        finally:
            self._replacing.discard(journal.id)
            self._reviewed[journal.id] = time.monotonic()

    def _start_review(self, id: str) -> threading.Thread | None:
        job, private = self._store.get(JOB, id)
        market = self._trainer
        is_kept = private["place"] == market.place and not private.get("forgotten")
        if not (isinstance(market, Market) and is_kept and job["status"] == "succeeded"):
            return None
        with self._reviewing:
            if time.monotonic() < self._reviewed.get(id, -math.inf) + _REVIEW_EVERY_S:
                return None
            self._reviewed[id] = math.inf
        journal = Journal(self._store, id)
        thread = threading.Thread(target=self._review, args=(market, journal), daemon=True)
        thread.start()
        return thread

    def retrieve(self, id: str) -> Record:
        """Returns a job, after briefly asking the broker about it and the jobs that it builds on.

        A worker's fraud may be discovered after any of them has succeeded.
        """
        line = [id]
        while parent := self._store.get(JOB, line[-1]).private.get("parent"):
            line.append(parent)
        deadline = time.monotonic() + _REVIEW_WAIT_S
        for thread in [thread for job in line if (thread := self._start_review(job))]:
            thread.join(max(0, deadline - time.monotonic()))
        return self._store.get(JOB, id).public

    def model(self, name: str) -> Row:
        """Looks up a fine-tuned model or a checkpoint by name, or raises the error 404."""
        for row in self._store.rows(MODEL, "id = ?", name):
            return row
        message = (
            f'There is no model "{name}". This server offers {", ".join(self._models)}, '
            "and the fine-tuned models that /v1/models lists."
        )
        raise ApiError(404, "model_not_found", message, "model")

    def usable_path(self, row: Row) -> Path:
        """Returns where a job's model or weights file is, unless its weights are in doubt."""
        path = Path(row.private["path"])
        self.retrieve(path.parts[1])
        Journal(self._store, path.parts[1]).usable_check()
        return self._store.folder / path

    def _earlier(self, digest: str, key: str | None, is_retry: bool) -> Record | None:
        """Returns the job that an earlier attempt of this same request created, if there is one."""
        if key is not None:
            for job, private in self._store.rows(JOB, "json_extract(private, '$.key') = ?", key):
                if private["digest"] != digest:
                    raise invalid("Idempotency-Key", "it was used for a different request")
                return job
        elif is_retry:
            where = "json_extract(private, '$.digest') = ?"
            for job, _ in self._store.rows(JOB, where, digest, order="DESC LIMIT 1"):
                return job if time.time() - job["created_at"] < _RETRY_WINDOW_S else None
        return None

    def _origin(self, model: str) -> Record:
        """Describes the model that a job starts from: a base, or an earlier job's result."""
        if model in self._models:
            return {"base": self._models[model], "name": model, "version": self._version}
        private = self.model(model).private
        folder = self._store.folder / private["path"]
        earlier = Journal(self._store, Path(private["path"]).parts[1])
        earlier.usable_check()
        name, settings = earlier.row().private["base_name"], earlier.settings()
        if name not in self._models:
            raise invalid("model", f"its base {name} is no longer allowed")
        self._refuse_if_replacing(earlier.id)
        version = settings.get("version", self._version)
        origin = {"name": name, "parent": earlier.row().public, "version": version}
        if "adapter" not in settings:
            return {"base": str(folder), **origin}
        return {**settings["model"], "adapter": str(folder), **origin}

    def _refuse_if_replacing(self, id: str) -> None:
        if id in self._replacing:
            raise ApiError(409, "model_in_use", "Its rechecked weights are being fetched.")

    def _write(self, journal: Journal, request: JobRequest, origin: Record) -> None:
        """Creates the job's folder, with links to its data so that uploads can be deleted."""
        uploads = {
            param: self._store.folder / self._store.get(FILE, id, param).private["path"]
            for param in ("training_file", "validation_file")
            if (id := getattr(request, param)) is not None
        }
        for param, path in uploads.items():
            if path.parent != self._store.folder / "files":
                raise invalid(param, 'its purpose is not "fine-tune"')
        names = {param: param + path.suffix for param, path in uploads.items()}
        settings = job_file(request, journal.id, origin, names)
        self._trainer.admit(request.gradmill.budget)
        journal.folder.mkdir()
        for param, path in uploads.items():
            try:
                os.link(path, journal.folder / names[param])
            except OSError:
                shutil.copyfile(path, journal.folder / names[param])
        journal.job_file.write_text(json.dumps(settings, indent=2) + "\n")
        sync(*journal.folder.iterdir(), journal.folder, journal.folder.parent)

    def create(self, request: JobRequest, key: str | None, is_retry: bool) -> Record:
        canonical = json.dumps(request.model_dump(mode="json", exclude_unset=True), sort_keys=True)
        digest = hashlib.sha256(canonical.encode()).hexdigest()
        # A client's retry may arrive while its first attempt is still being handled.
        with self._creating:
            if earlier := self._earlier(digest, key, is_retry):
                return earlier
            if len(self._active) >= _UNFINISHED_MAX:
                raise ApiError(429, "too_many_jobs", f"{_UNFINISHED_MAX} jobs are unfinished.")
            journal = Journal(self._store, new_id(JOB))
            origin = self._origin(request.model)
            self._write(journal, request, origin)
            budget = request.gradmill.budget
            parent = origin.get("parent")
            private = {
                "parent": parent and parent["id"],
                "parent_params": parent and parent["gradmill"].get("params"),
                "number": self._store.count(JOB, ""),
                "place": self._trainer.place,
                "base_name": origin["name"],
                "asked_budget": budget and str(budget),
                "digest": digest,
                "key": key,
                "released": False,
            }
            with self._store.transaction():
                self._store.add(JOB, journal.id, _new_job(request), "", **private)
                journal.say(f"Created fine-tuning job: {journal.id}")
                if parent and self._store.get(JOB, parent["id"]).private.get("doubts"):
                    Journal(self._store, parent["id"]).doubt()
                job = journal.row().public
            self._start(journal.id)
            return job

    def cancel(self, id: str) -> Record:
        journal = Journal(self._store, id)
        journal.advance("cancelled", "The job was cancelled.")
        job = journal.row().public
        if job["status"] != "cancelled":
            raise ApiError(400, "job_ended", f"The job has already {job['status']}.")
        if active := self._active.get(id):
            active[1].set()
        else:
            with self._creating:
                if id not in self._active and not journal.row().private["released"]:
                    self._start(id)
        return job

    def _user_of(self, id: str) -> str | None:
        """Returns the id of any unfinished job or adapter that needs this job's weights."""
        for other in (Journal(self._store, active) for active in list(self._active)):
            uses_it = other.id == id or id in json.dumps(other.settings())
            if uses_it and other.row().public["status"] not in ENDED:
                return other.id
        for model, private in self._store.rows(MODEL, "job != ?", id, order="DESC"):
            settings = Journal(self._store, Path(private["path"]).parts[1]).settings()
            if "adapter" in settings and id in settings["model"]["base"]:
                return str(model["id"])
        return None

    def delete_model(self, name: str) -> None:
        """Deletes a fine-tuned model, along with all other weights of the job that produced it."""
        if name in self._models:
            raise invalid("model", "a base model cannot be deleted")
        with self._creating:
            id = Path(self.model(name).private["path"]).parts[1]
            journal = Journal(self._store, id)
            job = journal.row().public
            if job["fine_tuned_model"] not in (None, name):
                raise invalid("model", f"its checkpoints go with {job['fine_tuned_model']}")
            self._refuse_if_replacing(id)
            if user := self._user_of(id):
                raise ApiError(409, "model_in_use", f"{user} still needs this model.")
            journal.remove_weights()


def _new_job(request: JobRequest) -> Record:
    chosen = {"batch_size": "auto"} | request.chosen().model_dump(exclude_none=True)
    unknown = ("error", "fine_tuned_model", "finished_at", "estimated_finish", "trained_tokens")
    return {
        **request.model_dump(
            include={"model", "training_file", "validation_file", "seed", "metadata"}
        ),
        **shown_method(request.method.type, chosen),
        **dict.fromkeys(unknown),
        "status": "validating_files",
        "organization_id": "gradmill",
        "user_provided_suffix": request.suffix,
        "integrations": [],
        "result_files": [],
        "gradmill": {},
    }

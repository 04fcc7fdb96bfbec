"""Creates and cancels jobs, and gives each unfinished one a thread."""

from __future__ import annotations

import hashlib
import json
import logging
import os
import shutil
import threading
import time
from pathlib import Path

import gradmill

from ._errors import ApiError, invalid
from ._journal import ENDED, Journal
from ._options import Options, StartError
from ._requests import JobRequest, job_file, shown_method
from ._store import FILE, JOB, MODEL, Record, Store, new_id, sync
from ._trainers import Local, Market

_UNFINISHED_MAX = 100
_RETRY_WINDOW_S = 30 * 60  # the client's three attempts may wait ten minutes each
_log = logging.getLogger("gradmill.server")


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
        self._trainer = trainer
        self._creating = threading.Lock()
        self._closing = threading.Event()
        self._active: dict[str, tuple[threading.Thread, threading.Event]] = {}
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
        """Local training saves its state, and a broker's jobs go on."""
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
        except Exception as failure:  # noqa: BLE001 - whatever it is, the client must hear of it
            if isinstance(failure, gradmill.Error) and failure.result.get("state") == "cancelled":
                journal.advance("cancelled", "The job was cancelled at the broker.")
            elif not stop.is_set():
                error = _job_error(journal, failure)
                journal.advance("failed", error["message"], error=error)

    def _attend(self, id: str, stop: threading.Event) -> None:
        journal = Journal(self._store, id)
        try:
            if journal.row().public["status"] not in ENDED:
                self._train(journal, stop)
            status = journal.row().public["status"]
            if status in ("failed", "cancelled"):
                self._trainer.release(journal, self._closing)
            if status in ENDED:
                journal.remove_data()
                journal.update({}, released=True)
        except gradmill.CancelledError:
            pass  # the server is closing, and the next one goes on from here
        finally:
            del self._active[id]

    def _earlier(self, digest: str, key: str | None, is_retry: bool) -> Record | None:
        """The job that an earlier attempt of this request has made."""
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
        """What a job starts from: one of the operator's bases, or a result of an earlier job."""
        if model in self._models:
            return {"base": self._models[model], "name": model}
        private = self._store.get(MODEL, model, "model").private
        folder = self._store.folder / private["path"]
        earlier = Journal(self._store, Path(private["path"]).parts[1])
        name, settings = earlier.row().private["base_name"], earlier.settings()
        if name not in self._models:
            raise invalid("model", f"its base {name} is no longer allowed")
        if "adapter" not in settings:
            return {"base": str(folder), "name": name}
        return {**settings["model"], "adapter": str(folder), "name": name}

    def _write(self, journal: Journal, request: JobRequest, origin: Record) -> None:
        """The job links to its data, so that the client may delete the uploads at once."""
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
        with self._creating:  # a retry may arrive while the first attempt is still here
            if earlier := self._earlier(digest, key, is_retry):
                return earlier
            if len(self._active) >= _UNFINISHED_MAX:
                raise ApiError(429, "too_many_jobs", f"{_UNFINISHED_MAX} jobs are unfinished.")
            journal = Journal(self._store, new_id(JOB))
            origin = self._origin(request.model)
            self._write(journal, request, origin)
            budget = request.gradmill.budget
            private = {
                "number": self._store.count(JOB, ""),
                "place": self._trainer.place,
                "base_name": origin["name"],
                "asked_budget": budget and str(budget),
                "digest": digest,
                "key": key,
                "released": False,
            }
            with self._store.transaction():
                job = self._store.add(JOB, journal.id, _new_job(request), "", **private)
                journal.say(f"Created fine-tuning job: {journal.id}")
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
        return job

    def delete_model(self, name: str) -> None:
        """Removes all weights of the job that made it."""
        if name in self._models:
            raise invalid("model", "a base model cannot be deleted")
        with self._creating:
            id = Path(self._store.get(MODEL, name, "model").private["path"]).parts[1]
            journal = Journal(self._store, id)
            job = journal.row().public
            if job["fine_tuned_model"] not in (None, name):
                raise invalid("model", f"its checkpoints go with {job['fine_tuned_model']}")
            for other in (Journal(self._store, active) for active in list(self._active)):
                uses_it = other.id == id or id in json.dumps(other.settings())
                if uses_it and other.row().public["status"] not in ENDED:
                    raise ApiError(409, "model_in_use", f"{other.id} still needs this model.")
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

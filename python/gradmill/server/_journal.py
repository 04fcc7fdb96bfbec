"""Records one job's status, events, checkpoints and models in the server's database."""

from __future__ import annotations

import json
import math
import re
import shutil
import threading
import time
from pathlib import Path

from ._errors import ApiError, doubtful
from ._store import CHECKPOINT, EVENT, FILE, JOB, MODEL, Record, Row, Store, new_id
from ._terms import in_request

ENDED = ("succeeded", "failed", "cancelled")
_METRICS_MAX = 1000  # the most metric events for steps, and separately for evaluations
_EVENTS_MAX = 2500  # After this many events, only metrics and status changes are recorded.


class Journal:
    """Writes one job's records. Ids are deterministic, so a restart creates no duplicates."""

    def __init__(self, store: Store, id: str) -> None:
        self.id = id
        self.folder = store.folder / "jobs" / id
        self.job_file = self.folder / "job.json"
        self.out = self.folder / "model"
        self._store = store
        self._losses: dict[int, Record] = {}
        self._first: tuple[int, float] | None = None

    def row(self) -> Row:
        return self._store.get(JOB, self.id)

    def update(self, fields: Record, **private: object) -> None:
        self._store.update(self.id, fields, **private)

    def note(self, **facts: object) -> None:
        """Updates the job's extension field "gradmill". A value of None removes its key."""
        with self._store.transaction():
            known = self.row().public["gradmill"] | facts
            self.update({"gradmill": {k: v for k, v in known.items() if v is not None}})

    def doubt(self, **steps: int) -> None:
        """Records how many steps a cheating worker may have corrupted, as `own` or `inherited`.

        The count is passed on to the jobs that started from this job's weights.
        """
        with self._store.transaction():
            job, private = self.row()
            doubts, params = private.get("doubts", {}) | steps, job["gradmill"].get("params")
            total = sum(doubts.values())
            self.update({}, doubts=doubts)
            self.note(doubtful_steps=total)
            if total:
                message = (
                    f"The weights are doubtful: {total} steps of this job, or of those that it "
                    "started from, used unverified results of a worker that has cheated. The "
                    "server's operator can have them recomputed with `gradmill recheck`."
                )
                self._event(("doubt", total), message, "warn")
            for later, its in self._store.rows(
                JOB, "json_extract(private, '$.parent') = ?", self.id
            ):
                replaced = its["parent_params"] not in (None, params)
                before = its.get("doubts", {}).get("inherited", 0)
                Journal(self._store, later["id"]).doubt(
                    inherited=max(before, 1) if replaced else total
                )

    def usable_check(self) -> None:
        """Refuses weights that the broker withholds, or that started from such or replaced ones."""
        private = self.row().private
        parent = Journal(self._store, private["parent"]) if private.get("parent") else None
        if not private.get("usable", True):
            raise doubtful(self.id)
        if parent is not None:
            params = parent.row().public["gradmill"].get("params")
            if private["parent_params"] not in (None, params):
                message = f"{self.id} started from weights that proved wrong. Create it again."
                raise ApiError(409, "doubtful_weights", message)
            parent.usable_check()

    def reworded(self, text: str) -> str:
        """Rewords a message to name the request's fields instead of the server's files."""
        text = re.sub(rf"{re.escape(str(self.job_file))}(:\d+)*: ", "", text)
        text = text.replace(f"{self.folder}/", "").replace(f"{self._store.folder}/", "")
        text = in_request(text)
        return re.sub(
            r"\b((?:training|validation)_file)\.[a-z]+(?::(\d+))?(?::(\d+))?",
            lambda at: (
                at[1]
                + (f", line {at[2]}" if at[2] else "")
                + (f", column {at[3]}" if at[3] else "")
            ),
            text,
        )

    def _event(self, key: object, message: str, level: str, data: Record | None = None) -> None:
        kind = "metrics" if data else "message"
        fields = {"level": level, "message": message, "type": kind, "data": data or {}}
        self._store.add(EVENT, new_id(EVENT, self.id, key), fields, self.id)

    def say(self, message: str, level: str = "info", key: str = "") -> None:
        """Adds a message event, unless one with the same key or, without a key, text exists."""
        if self._store.count(EVENT, self.id) < _EVENTS_MAX:
            self._event(key or message, self.reworded(message), level)

    def advance(self, status: str, message: str, **fields: object) -> None:
        """Changes the job's status and adds an event, unless the job has already ended."""
        with self._store.transaction():
            if self.row().public["status"] in (*ENDED, status):
                return
            if status in ENDED:
                fields |= {"finished_at": int(time.time()), "estimated_finish": None}
            self.update({"status": status, **fields})
            self._event(status, message, "error" if status == "failed" else "info")

    def hear(self, event: Record) -> None:
        """Records an event from the training library."""
        kind = event["event"]
        if kind == "log" and event["level"] != "debug":
            self.say(event["text"], "info" if event["level"] == "info" else "warn")
        elif kind == "step":
            more = {name: event.get(name) for name in ("learning_rate", "grad_norm")}
            self._metrics(event["step"], "train_loss", event["loss"], more)
        elif kind == "evaluation":
            more = {f"rewards_{name}": x for name, x in (event.get("rewards") or {}).items()}
            self._metrics(event["step"], "valid_loss", event["loss_validation"], more)
        elif kind == "checkpoint":
            self.checkpoint(event["step"], Path(event["path"]))

    def _metrics(self, step: int, name: str, loss: float | None, more: Record) -> None:
        self._losses.setdefault(step, {})[name] = loss
        steps = self.row().private["steps"]
        stride = math.ceil(steps / _METRICS_MAX)
        if name == "train_loss" and step % stride and step != steps:
            return
        title = "training loss" if name == "train_loss" else "validation loss"
        message = f"Step {step}/{steps}: {title}={math.nan if loss is None else loss:.4f}"
        data = {"step": step, "total_steps": steps, name: loss, **more}
        with self._store.transaction():
            if self.row().public["status"] in ENDED:
                return
            self._event((name, math.ceil(step / stride), step == steps), message, "info", data)
            if name == "train_loss":
                self._estimate(step, steps)

    def _estimate(self, step: int, steps: int) -> None:
        now = time.time()
        first, since = self._first = self._first or (step, now)
        if step > first:
            left_s = (now - since) / (step - first) * (steps - step)
            self.update({"estimated_finish": int(now + left_s)})

    def _model_name(self) -> str:
        job, private = self.row()
        base = private["base_name"]
        return f"ft:{base}:gradmill:{job['user_provided_suffix'] or ''}:{self.id[-12:]}"

    def _model(self, name: str, folder: Path) -> None:
        path = str(folder.relative_to(self._store.folder))
        self._store.add(MODEL, name, {"owned_by": "user"}, self.id, path=path)

    def checkpoint(self, step: int, folder: Path) -> list[str]:
        """Publishes a checkpoint as a model and as files. Returns the file ids, weights first."""
        paths = [p for p in folder.iterdir() if p.is_file() and not p.name.startswith((".", "job"))]
        paths.sort(key=lambda path: (path.suffix != ".safetensors", path.name))
        files = [new_id(FILE, self.id, step, folder.name, path.name) for path in paths]
        name = f"{self._model_name()}:ckpt-step-{step}"
        fields = {
            "fine_tuning_job_id": self.id,
            "fine_tuned_model_checkpoint": name,
            "step_number": step,
            "metrics": {"step": step, **self._losses.get(step, {})},
            "result_files": files,
        }
        id, relative = new_id(CHECKPOINT, self.id, step), folder.relative_to(self._store.folder)
        with self._store.transaction():
            for file, path in zip(files, paths):
                self._store.add_file(file, path, path.name, self.id)
                # A recheck may have replaced the file, so refresh its size.
                self._store.update(file, {"bytes": path.stat().st_size})
            self._model(name, folder)
            self._store.add(CHECKPOINT, id, fields, self.id)
            # The same step may have been published from another folder, such as checkpoint-N before
            # best, so drop those files.
            self._forget(set(self._store.get(CHECKPOINT, id).public["result_files"]) - set(files))
            self._store.update(id, {"result_files": files}, path=str(relative))
            self._store.update(name, {}, path=str(relative))
            self._forget_removed()
        return files

    def _forget(self, ids: set[str]) -> None:
        for id in ids:
            self._store.delete(id)

    def _forget_removed(self) -> None:
        """Drops the records of deleted checkpoints, since training keeps only the newest."""
        for shown, private in self._store.rows(CHECKPOINT, "job = ?", self.id):
            if not (self._store.folder / private["path"]).is_dir():
                name = shown["fine_tuned_model_checkpoint"]
                self._forget({shown["id"], name, *shown["result_files"]})

    def succeed(self, step: int, params: str, best_step: int | None) -> None:
        with self._store.transaction():
            job, private = self.row()
            files = self.checkpoint(step, self.out)
            if job["status"] in ENDED:
                return
            name = self._model_name()
            self._model(name, self.out)
            if step < private["steps"]:
                message = f"Early stopping ended the job at step {step} of {private['steps']}."
                for best, _ in self._store.rows(MODEL, "id = ?", f"{name}:ckpt-step-{best_step}"):
                    message += f" The best checkpoint is {best['id']}"
                self._event("stopped early", message, "info")
            self.advance(
                "succeeded",
                f"The job has successfully completed. The model is {name}",
                fine_tuned_model=name,
                result_files=files,
                trained_tokens=private["tokens"] * step // private["steps"],
                gradmill=job["gradmill"] | {"params": params},
            )

    def remove_data(self) -> None:
        """Deletes an ended job's data and state, so that deleting an upload frees its space."""
        for path in self.folder.glob("*_file.*"):
            path.unlink()
        shutil.rmtree(self.out / "state", ignore_errors=True)

    def remove_weights(self) -> None:
        with self._store.transaction():
            for kind in (FILE, CHECKPOINT, MODEL):
                self._forget(
                    {row.public["id"] for row in self._store.rows(kind, "job = ?", self.id)}
                )
        shutil.rmtree(self.out, ignore_errors=True)

    def settings(self) -> Record:
        return dict(json.loads(self.job_file.read_bytes()))

    def control(self, stop: threading.Event) -> Record:
        """Returns the keywords of every call that is given the job file.

        Earlier releases stored a job of version 1 without that number.
        """
        version = None if "version" in self.settings() else 1
        return {"progress": False, "cancel": stop, "on_event": self.hear, "version": version}

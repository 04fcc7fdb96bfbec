"""Implements `gradmill.export`: traces the model, checks the graph, and writes the job's files."""

from __future__ import annotations

import contextlib
import json
import logging
import numbers
import os
import re
import threading
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch

from .. import _data, _scratch
from .._errors import Error, error
from .._library import Record, logger, options, text
from .._progress import Progress
from . import columns, files
from .check import Reference, label_counts
from .document import Document
from .load import checksums
from .padding import PaddingIsRead
from .parts import Parts
from .rows import Batch, Ragged, Rows
from .step import Loss, Step
from .trace import SAMPLES_MAX, Trace, rows_needed

_BATCH = 32
_PRECISIONS: dict[str, Record] = {
    "f32": {},
    "bf16": {"precision": "bf16"},
    "int8": {"profile": "int8/2"},
}
# The job file comes last, so that a folder that has one is complete.
_FILES = (
    *("graph.json", "model.safetensors", "x.npy", "y.npy"),
    *("validation_x.npy", "validation_y.npy", "job.json"),
)
_COUPLED = (
    "The loss of a batch is not the mean of its samples' losses. It sees the samples of one shard "
    "at a time, so the result depends on train.shards."
)
_F32_FORWARD = (
    'int8 would change this model\'s gradient by over 10 %, so the job has "f32_forward": true, and '
    "only its backward pass is in int8."
)
_DIFFERENCES = ("augmentation", "gradient_hooks", "python_state")


@dataclass
class Settings:
    """These are the keywords of `gradmill.export`."""

    batch: int | None
    batch_norm: str | None
    copies: int
    accept: Collection[str]
    precision: str
    federated: bool
    overwrite: bool

    def check(self) -> None:
        for name, number in (("copies", self.copies), ("batch", self.batch or self.batch is None)):
            if not isinstance(number, int) or not 1 <= number <= SAMPLES_MAX:
                raise error("USAGE", f"{name}: expected a whole number from 1 to {SAMPLES_MAX}")
        self.accept = [self.accept] if isinstance(self.accept, str) else list(self.accept)
        choices = [("precision", self.precision, list(_PRECISIONS))]
        choices += [("batch_norm", self.batch_norm or "learn", ["learn", "frozen"])]
        for name, given, known in choices + [
            ("accept", x, list(_DIFFERENCES)) for x in self.accept
        ]:
            if given not in known:
                raise error("USAGE", f"{name}: expected one of {json.dumps(known)}, not {given!r}")


def _folder_check(out: Path, overwrite: bool) -> None:
    """Only an earlier export is replaced. Its graph is the first file to come and last to go."""
    if not (taken := [name for name in _FILES if os.path.lexists(out / name)]):
        return
    try:
        is_export = "pytorch" in json.loads((out / "graph.json").read_bytes())
    except (OSError, ValueError, TypeError):
        is_export = False
    advice = "overwrite=True replaces it" if is_export else "choose another out, as it is no export"
    if not (overwrite and is_export):
        raise error("EXISTS", f"{out} already has {taken[0]}; {advice}")


def _unwrapped_model(model: torch.nn.Module) -> torch.nn.Module:
    """Unwraps a PEFT model, whose forward only passes its arguments on to the base model."""
    return model.get_base_model() if _data._is_instance(model, "peft", "PeftModel") else model


def _differences_accept(found: Mapping[str, str], accepted: Collection[str]) -> None:
    if names := [name for name in found if name not in accepted]:
        lines = ["The graph would train otherwise than PyTorch:", *(f"  {found[x]}" for x in names)]
        advice = f"If that does no harm, pass accept={json.dumps([*accepted, *names])}."
        raise error("UNSUPPORTED", "\n".join([*lines, advice]))


class _Export:
    """Writes the graph, the weights and the arrays of one model into a scratch folder."""

    def __init__(
        self,
        step: Step,
        datasets: Sequence[Rows],
        samples: int,
        settings: Settings,
        watch: Progress,
    ) -> None:
        self._step, self._datasets, self._settings, self._watch = step, datasets, settings, watch
        self._samples = max(2, samples)  # A trace for one sample would fix the batch size.
        self._is_single = samples == 1
        rows, needed = datasets[0], rows_needed(self._samples)
        stride = max(1, rows.count // needed)
        self._rows = rows.batch([at * stride for at in range(-1, needed - 1)])
        self._compared = self._rows.select(range(1, self._samples + 1))
        self._reference = Reference(step, self._compared, settings.accept)
        found, accepted = dict(self._reference.differences), list(settings.accept)
        if rows.is_augmented():
            found["augmentation"] = (
                "The dataset changes a row each time that it is read. With "
                f"copies={settings.copies}, so many draws of each row are stored, and every epoch "
                "repeats them."
            )
            accepted += ["augmentation"] * (settings.copies > 1 and "augmentation" not in accepted)
        _differences_accept(found, accepted)
        self._notes = list(found.values())
        # Parameters without a gradient are not trained, as in PyTorch's optimizers.
        step.trained = set(self._reference.outcome.gradients)

    def _trace(self, training: bool, fixed: bool) -> Trace:
        if self._step.module.taken.modes[training] or not training:
            self._reference.branches_record(training)
        return Trace(self._step, self._compared, training, fixed)

    def _rows_write(self, folder: Path, document: Document, parts: Parts, rows: Rows) -> None:
        count = rows.count * (self._settings.copies if rows.what == "data" else 1)
        part = parts.training if rows.what == "data" else parts.evaluation
        counts: dict[object, set[int]] = {labels: set() for labels in part.inner_labels}

        def batches() -> Iterator[tuple[Batch, int]]:
            done = 0
            for batch, new in rows.batches(len(parts.probes[1]), count):
                self._watch.check()
                parts.rows_check(batch)
                yield batch, new
                for labels in part.inner_labels:
                    counts[labels].update(label_counts(labels, batch))
                done += new
                self._watch.show(rows.what, done, count, " rows")

        try:
            prefix = "" if rows.what == "data" else "validation_"
            files.write_arrays(folder, prefix, document, batches(), count)
        finally:
            self._watch.end_bar()
        # A mean inside the loss makes a sample's gradient depend on the others' numbers of labels.
        part.couples_samples |= any(len(each) > 1 for each in counts.values())

    def _write(self, folder: Path, traces: Sequence[Trace], skips_padding: bool) -> Document:
        parts = Parts(self._step, traces, self._rows, self._samples, skips_padding)
        try:
            self._reference.check(parts, folder, self._watch)
        except Error as cause:
            if cause.status == "UNSUPPORTED" and (parts.graph.masks or parts.graph.paddings):
                raise PaddingIsRead(f"without it {cause.message}") from None
            raise
        if self._is_single and not parts.training.takes_one_sample and len(parts.graph.allowed) > 1:
            raise error("USAGE", "the model takes no shard of one sample; pass a larger batch")
        document = Document(self._step, parts)
        for rows in self._datasets:
            self._rows_write(folder, document, parts, rows)
        document.outputs_write()
        document.notes += self._notes + [_COUPLED] * parts.training.couples_samples
        if self._settings.federated:
            document.graph["columns"] = columns.describe(document, parts, self._datasets[0])
        return document

    def _write_traces(self, folder: Path, traces: Sequence[Trace]) -> Document:
        try:
            return self._write(folder, traces, not self._settings.federated)
        except PaddingIsRead as cause:
            logger.info("The padding is computed, because %s.", cause)
        return self._write(folder, traces, False)

    def _write_modes(self, folder: Path, fixed: bool) -> Document:
        traces = [self._trace(True, fixed)]
        if not self._reference.differs_in_eval_mode():
            return self._write_traces(folder, traces)
        try:
            return self._write_traces(folder, [*traces, self._trace(False, fixed)])
        except Error as cause:
            # Without statistics, training mode can stand in, as for a model that has no other loss.
            if cause.status not in ("UNSUPPORTED", "USAGE") or self._step.statistics:
                raise
        document = self._write_traces(folder, traces)
        document.notes.append(
            "The model's eval mode cannot be exported. Validation and eval run it in training "
            "mode, without dropout."
        )
        return document

    def write(self, folder: Path) -> Document:
        """Writes a graph for any batch size if the model has one, and else for the job's."""
        try:
            return self._write_modes(folder, False)
        except Error as cause:
            if cause.status != "UNSUPPORTED" or self._settings.federated:
                raise
            reason = " ".join(cause.message.split())[:300]
        document = self._write_modes(folder, True)
        if self._is_single:
            raise error("UNSUPPORTED", f"a batch of 1 needs a graph for all sizes, but {reason}")
        document.notes.append(f"The graph is the model only for shards of {self._samples} samples.")
        logger.warning("There is no graph for all batch sizes: %s", reason)  # It may name a file.
        return document


def _needs_f32_forward(job: Path, watch: Progress) -> bool:
    """Asks a dry run, which measures the error of int8. `train` repeats all else that it says."""
    thread = threading.get_ident()

    def is_from_elsewhere(record: logging.LogRecord) -> bool:
        return record.thread != thread

    failure = None
    logger.addFilter(is_from_elsewhere)
    try:
        report = watch.call("train", text(job), options({"dry_run": True, "device": "cpu"}))
    except Error as cause:
        if cause.status == "CANCELLED":
            raise
        report, failure = cause.result, cause.message
    finally:
        logger.removeFilter(is_from_elsewhere)
    watch.check()
    if not report:  # A job that does not fit this machine's memory still has a report.
        logger.warning("The error of int8 could not be measured: %s", failure)
    return "needs_f32_forward" in report


def _write_job(folder: Path, name: str, train: Record, validation: Any, top: Record) -> Path:
    data: Record = (
        {"validation": float(validation)} if isinstance(validation, float) and validation else {}
    )
    if isinstance(validation, Rows):
        data = {"validation_x": "validation_x.npy", "validation_y": "validation_y.npy"}
    train = {"epochs": 3, **train, "clip_norm": 1}
    defaults = {"optimizer": {"lr": 5e-5}, "schedule": {"name": "linear"}}
    name = re.sub(r"[^A-Za-z0-9._-]+", "-", name).lstrip(".-")[:64] or "job"
    return files.write_job(folder, name, data, {**train, **defaults}, **top)


def _validation(given: Any, rows: Rows, copies: int) -> Rows | float | None:
    if given is None:
        return None
    if not isinstance(given, numbers.Real):
        held_out = Rows("validation", given)
        held_out.columns = rows.columns
        return held_out
    if not 0 <= float(given) <= 0.5:
        raise error("USAGE", f"validation: expected a dataset or a share up to 0.5, not {given}")
    if copies > 1:
        raise error(
            "USAGE", "validation: a share would have copies of training rows; pass a dataset"
        )
    return float(given)


def _padding_token(model: torch.nn.Module) -> int:
    configs = (getattr(module, "config", None) for module in model.modules())
    tokens = (getattr(config, "pad_token_id", None) for config in configs)
    return next((token for token in tokens if isinstance(token, int)), 0)


def export(
    model: torch.nn.Module,
    data: Any,
    out: Path,
    loss: Loss | None,
    validation: Any,
    settings: Settings,
    watch: Progress,
) -> Path:
    if not isinstance(model, torch.nn.Module):
        raise error("USAGE", f"model: expected a torch.nn.Module, not {type(model).__name__}")
    settings.check()
    _folder_check(out, settings.overwrite)
    has_splits = isinstance(data, Mapping) and "train" in data
    data, split = _data.splits(data) if has_splits else (data, None)
    rows = Rows("data", data)
    rows.choose_columns(loss or _unwrapped_model(model).forward, loss is not None)
    validation = _validation(split if validation is None else validation, rows, settings.copies)
    datasets = [rows, validation] if isinstance(validation, Rows) else [rows]
    kept = rows.count * settings.copies * (1 - validation if isinstance(validation, float) else 1)
    samples = settings.batch or max(1, min(_BATCH, int(kept)))
    step = Step(model, loss, rows.columns, settings.batch_norm)
    step.federated = settings.federated

    # The scratch folder is on the file system of `out`, so that its files can be moved there.
    nearest = next(folder for folder in (out, *out.parents) if folder.exists())
    with _scratch.folder_in(nearest) as scratch:
        try:
            document = _Export(step, datasets, samples, settings, watch).write(scratch)
        except Ragged:
            longest = rows.pad(datasets[1:], _padding_token(model))
            try:
                document = _Export(step, datasets, samples, settings, watch).write(scratch)
            except (RuntimeError, IndexError) as cause:
                raise error("INVALID", f"{longest}, and PyTorch then fails: {cause}") from cause
        graph = document.graph
        graph.update(notes=document.notes, source=type(_unwrapped_model(model)).__name__)
        graph["pytorch"]["untrained"] = checksums(model, document.frozen(), step.statistics)
        files.write_model(scratch, graph, document.tensors({}))
        is_whole = graph["couples_samples"] or graph.get("samples_min", 1) > 1
        train = {"batch": samples} | ({"shards": 1} if is_whole else {})
        top = _PRECISIONS[settings.precision]
        job = _write_job(scratch, out.name, train, validation, top)
        if settings.precision == "int8" and _needs_f32_forward(job, watch):
            _write_job(scratch, out.name, train, validation, top | {"f32_forward": True})
            logger.warning("%s", _F32_FORWARD)
        for array in scratch.glob("*.npy"):
            with contextlib.suppress(OSError):  # Some file systems have no modes.
                array.chmod(0o600)
        out.mkdir(parents=True, exist_ok=True)
        for file in reversed(_FILES):
            (out / file).unlink(missing_ok=True)
        for file in _FILES:
            if (scratch / file).exists():
                (scratch / file).replace(out / file)
    for note in document.notes:
        logger.warning("%s", note)
    return out / "job.json"

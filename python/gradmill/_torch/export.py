"""Implements `gradmill.export`: traces the model, checks the graph, and writes the job's files."""

from __future__ import annotations

import contextlib
import json
import numbers
import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import torch

from .. import _data, _scratch
from .._errors import error
from .._library import Record, logger
from .._progress import Progress
from . import columns, files
from .check import InnerMeans, Reference
from .document import Document
from .load import checksums
from .rows import Batch, Rows
from .step import Loss, Step
from .translate import Trace, translate

# The two batch sizes to trace with. Tracing computes nothing, so their size costs nothing, and
# primes are seldom mistaken for another dimension.
_TRACED_SAMPLES = (11, 13)
_CHECKED_SAMPLES = 3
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


def _folder_check(out: Path, overwrite: bool) -> None:
    """Only an earlier export is replaced. Its graph is the first file to come and the last to go."""
    if not (taken := [name for name in _FILES if os.path.lexists(out / name)]):
        return
    try:
        is_export = "pytorch" in json.loads((out / "graph.json").read_bytes())
    except (OSError, ValueError, TypeError):
        is_export = False
    advice = "overwrite=True replaces it" if is_export else "choose another out, as it is no export"
    if not (overwrite and is_export):
        raise error("EXISTS", f"{out} already has {taken[0]}; {advice}")


def _comparison_rows(rows: Rows) -> Batch:
    """Picks the rows to compare with PyTorch: spread out, and not the traced ones if possible."""
    first = max(_TRACED_SAMPLES) + 1
    first = first if rows.count >= first + _CHECKED_SAMPLES else 0
    stride = max(1, (rows.count - first) // _CHECKED_SAMPLES)
    return rows.batch([first + at * stride for at in range(_CHECKED_SAMPLES)])


def _unwrapped_model(model: torch.nn.Module) -> torch.nn.Module:
    """Unwraps a PEFT model, whose forward only passes its arguments on to the base model."""
    return model.get_base_model() if _data._is_instance(model, "peft", "PeftModel") else model


def _document_build(step: Step, rows: Rows, reference: Reference, copies: int) -> Document:
    traces = [Trace(step, rows.batch(range(size + 1))) for size in _TRACED_SAMPLES]
    document = Document(*(translate(step, trace) for trace in traces))
    notes = document.notes
    if rows.is_augmented():
        notes.append(
            f"The dataset changes a row each time that it is read. With copies={copies}, so many "
            "draws of each row are stored, and every epoch repeats them."
        )
    if reference.differs_in_eval_mode():
        notes.append(
            "The model has another loss in eval mode. Validation and eval run it in training mode, "
            "without dropout."
        )
    if reference.custom_gradient:
        notes.append(
            "Gradient hooks and custom backward functions are left out, and the model has "
            f"{reference.custom_gradient}. That made no difference on "
            f"{_CHECKED_SAMPLES} rows, but may on others."
        )
    document.graph.update(notes=notes, couples_samples=False)
    if reference.couples_samples(document):
        _mark_coupled(document)
    return document


def _mark_coupled(document: Document) -> None:
    if not document.graph["couples_samples"]:
        document.graph["couples_samples"] = True
        document.notes.append(_COUPLED)


def _write_rows(folder: Path, document: Document, rows: Rows, copies: int, watch: Progress) -> None:
    count, means = rows.count * copies, InnerMeans(document)

    def batches() -> Iterator[tuple[Batch, int]]:
        done = 0
        for batch, new in rows.batches(document.translation.graph.samples, count):
            watch.check()
            yield batch, new
            means.watch(batch)
            done += new
            watch.show(rows.what, done, count, " rows")

    try:
        prefix = "" if rows.what == "data" else "validation_"
        files.write_arrays(folder, prefix, document, batches(), count)
    finally:
        watch.end_bar()
    if means.couple_samples():
        _mark_coupled(document)


def _write_job(folder: Path, name: str, samples: int, validation: Any, precision: str) -> None:
    data: Record = {}
    if isinstance(validation, Rows):
        data = {"validation_x": "validation_x.npy", "validation_y": "validation_y.npy"}
    elif validation:
        data = {"validation": float(validation)}
        samples = int(samples * (1 - validation))
    train = {"epochs": 3, "batch": max(1, min(_BATCH, samples)), "clip_norm": 1}
    defaults = {"optimizer": {"lr": 5e-5}, "schedule": {"name": "linear"}}
    name = re.sub(r"[^A-Za-z0-9._-]+", "-", name).lstrip(".-")[:64] or "job"
    files.write_job(folder, name, data, {**train, **defaults}, **_PRECISIONS[precision])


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


def export(
    model: torch.nn.Module,
    data: Any,
    out: Path,
    loss: Loss | None,
    validation: Any,
    copies: int,
    precision: str,
    federated: bool,
    overwrite: bool,
    watch: Progress,
) -> Path:
    if not isinstance(model, torch.nn.Module):
        raise error("USAGE", f"model: expected a torch.nn.Module, not {type(model).__name__}")
    if not isinstance(copies, int) or copies < 1:
        raise error("USAGE", f"copies: expected a whole number from 1, not {copies!r}")
    if precision not in _PRECISIONS:
        raise error("USAGE", f'precision: expected "f32", "bf16" or "int8", not {precision!r}')
    _folder_check(out, overwrite)
    has_splits = isinstance(data, Mapping) and "train" in data
    data, split = _data.splits(data) if has_splits else (data, None)
    rows = Rows("data", data)
    rows.choose_columns(loss or _unwrapped_model(model).forward, loss is not None)
    validation = _validation(split if validation is None else validation, rows, copies)

    step = Step(model, loss, rows.columns)
    step.federated = federated
    reference = Reference(step, _comparison_rows(rows))
    # Parameters without a gradient are not trained, as in PyTorch's optimizers.
    step.trained = set(reference.gradients)
    document = _document_build(step, rows, reference, copies)
    document.graph["source"] = type(_unwrapped_model(model)).__name__
    document.graph["pytorch"]["untrained"] = checksums(model, document.frozen())

    # The scratch folder is on the file system of `out`, so that its files can be moved there.
    nearest = next(folder for folder in (out, *out.parents) if folder.exists())
    with _scratch.folder_in(nearest) as scratch:
        reference.compare(document, scratch, watch)
        del reference
        _write_rows(scratch, document, rows, copies, watch)
        if isinstance(validation, Rows):
            _write_rows(scratch, document, validation, 1, watch)
        if federated:
            document.graph["columns"] = columns.describe(document, rows)
        files.write_model(scratch, document.graph, document.tensors(step.weights))
        _write_job(scratch, out.name, rows.count * copies, validation, precision)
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

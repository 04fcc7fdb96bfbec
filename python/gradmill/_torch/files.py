"""Writes the files of an exported job."""

from __future__ import annotations

import contextlib
import json
import shutil
from collections.abc import Iterable, Mapping, Sequence
from math import prod
from pathlib import Path
from typing import Any

import numpy.lib.format
import safetensors.torch
import torch

from .._errors import error
from .._library import Record
from .document import Document
from .graph import Node, agree
from .rows import Batch

_NUMPY_TYPES = {"u8": "|u1", "u32": "<u4", "f32": "<f4"}


def _fields_packed(fields: Sequence[Node], batch: Batch) -> torch.Tensor:
    """Concatenates the fields into one row per sample. Without fields, a row is a single zero."""
    samples = len(batch)
    parts = [node.content.on(batch).detach().reshape(samples, -1) for node in fields]
    rows = torch.cat(parts or [torch.zeros(samples, 1)], 1)
    if rows.is_floating_point() and not rows.isfinite().all():
        position = int((~rows.isfinite()).nonzero()[0, 0])
        raise batch.error(position, "it has, or the model derives from it, a NaN or an infinity")
    return rows


def rows_of(document: Document, batch: Batch) -> dict[str, Any]:
    """Returns a batch's rows of the arrays x and y."""
    return {
        array: _fields_packed(fields, batch).numpy().astype(_NUMPY_TYPES[dtype])
        for array, (dtype, fields) in document.arrays.items()
    }


def write_arrays(
    folder: Path, prefix: str, document: Document, batches: Iterable[tuple[Batch, int]], count: int
) -> None:
    """Streams `count` samples into x.npy and y.npy. `batches` comes from `Rows.batches`."""
    with contextlib.ExitStack() as stack:
        files = {}
        for array, (dtype, fields) in document.arrays.items():
            files[array] = stack.enter_context((folder / f"{prefix}{array}.npy").open("wb"))
            shape = count, sum(prod(node.shape[1:]) for node in fields) or 1
            header = {"descr": _NUMPY_TYPES[dtype], "fortran_order": False, "shape": shape}
            numpy.lib.format.write_array_header_1_0(files[array], header)
        last: dict[str, torch.Tensor] = {}
        for batch, new in batches:
            for array, (dtype, fields) in document.arrays.items():
                rows = _fields_packed(fields, batch)
                # Each batch repeats the previous one's last row, which must give the same values.
                # Tracing checked this only on the first rows, which may have agreed by chance.
                if not agree(rows[0], last.get(array, rows[0])):
                    raise batch.error(0, "what the model derives from it depends on the other rows")
                last[array] = rows[new]
                files[array].write(rows[1 : new + 1].numpy().astype(_NUMPY_TYPES[dtype]).tobytes())


def write_model(folder: Path, graph: Record, tensors: Mapping[str, torch.Tensor]) -> None:
    (folder / "graph.json").write_text(json.dumps(graph, separators=(",", ":")) + "\n")
    try:
        dense = {name: tensor.contiguous() for name, tensor in tensors.items()}
        safetensors.torch.save_file(dense, folder / "model.safetensors")
    except RuntimeError as cause:
        message = f"parameters may share memory only by being one Parameter: {cause}"
        raise error("UNSUPPORTED", message) from None
    # safetensors creates a file that only its owner can read.
    shutil.copymode(folder / "graph.json", folder / "model.safetensors")


def write_job(folder: Path, name: str, data: Record, train: Record, **more: object) -> Path:
    job = {
        "version": 4,
        "name": name,
        "model": {"config": "graph.json", "weights": "model.safetensors"},
        "data": {"kind": "arrays", "x": "x.npy", "y": "y.npy", **data},
        "train": train,
        **more,
    }
    (folder / "job.json").write_text(json.dumps(job, indent=2) + "\n")
    return folder / "job.json"

"""Says how a site gets each field from its own columns, since it runs none of the buyer's code."""

from __future__ import annotations

from dataclasses import asdict, replace
from typing import Any

import torch

from .._errors import Error, error
from .._library import Record
from .document import Document
from .graph import Data, Node
from .records import Source, type_name
from .rows import Batch, Rows


class _Watched(list[torch.Tensor]):
    """The columns of a batch, which note in `used` which of them are read."""

    used: set[int]

    def __getitem__(self, at: Any) -> Any:
        self.used.add(at)
        return super().__getitem__(at)


def _columns_used(data: Data) -> list[int]:
    columns = _Watched(data.probes[0].columns)
    columns.used = set()
    data.on(replace(data.probes[0], columns=columns, computed={}))
    return sorted(columns.used)


def _mask_kind(data: Data, at: int) -> str | None:
    """A site takes only masks that pad on the right, and those are few enough to try them all."""
    probe = data.probes[0]
    column = probe.columns[at]
    if column.dim() != 2 or column.numel() != data.example.numel():
        return None
    samples, length = column.shape
    kinds = {"tokens", "padding"}
    for first in range(0, length, samples):
        tokens = torch.arange(length) <= torch.arange(first, first + samples)[:, None]
        columns = [*probe.columns[:at], tokens.to(column.dtype), *probe.columns[at + 1 :]]
        try:
            field = data.on(Batch(probe.what, probe.indices, columns)).reshape(tokens.shape)
        except Error:
            return None
        wanted = {"tokens": tokens, "padding": ~tokens}
        kinds = {kind for kind in kinds if (field == wanted[kind]).all()}
        if not kinds:
            return None
    return kinds.pop()


def _source(node: Node, rows: Rows) -> Source:
    data = node.content
    used, how = _columns_used(data), data.reading
    if how is None and len(used) == 1 and (kind := _mask_kind(data, used[0])):
        how = {"mask": kind}
    keys = [rows.columns[at].key for at in used]
    if how is None or len(used) != 1:
        place = node.place
        raise error(
            "UNSUPPORTED",
            f"{place.operation}, in {place.module} ({place.line}), reads what PyTorch computes "
            f"from the columns {keys}, and a site runs none of that code. Compute it in the "
            "dataset, as every site then must, and pass it to the model as a column",
        )
    example = rows.columns[used[0]].example
    source = Source(keys[0], type_name(example), list(example.shape), **how)
    # The examples must be records that a site would take.
    for at, cell in enumerate(data.probes[0].columns[used[0]]):
        try:
            source.read(cell)
        except ValueError as cause:
            raise data.probes[0].error(at, f"at a site, the column {keys[0]!r} {cause}") from None
    return source


def describe(document: Document, rows: Rows) -> list[Record]:
    """Returns the graph's "columns", or raises if sites cannot train it."""
    if document.graph["couples_samples"]:
        message = "the loss of a batch is not the mean of its samples' losses"
        raise error("UNSUPPORTED", f"{message}, and a site runs one record at a time")
    fields = (node for _, nodes in document.arrays.values() for node in nodes)
    entries = (asdict(_source(node, rows)) for node in fields)
    return [{name: value for name, value in each.items() if value is not None} for each in entries]

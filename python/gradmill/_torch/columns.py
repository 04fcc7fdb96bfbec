"""Describes how a federated site fills the graph's input fields from its dataset's columns.

The description is needed because a site runs none of the buyer's code.
"""

from __future__ import annotations

from dataclasses import asdict, replace
from typing import Any

import torch

from .._errors import Error, error
from .._library import Record
from .document import Document
from .graph import Data, Node
from .parts import Parts
from .records import Source, type_name
from .rows import Batch, Rows


class _Watched(list[torch.Tensor]):
    """A list of a batch's columns that records in `used` the index of each column that is read."""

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
    """Returns "tokens" if `data` equals the mask in column `at`, "padding" if its inverse, or None.

    A site accepts only masks that pad on the right, and those are few enough to try them all.
    """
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
            f"{place.operation}, {place}, reads what PyTorch computes "
            f"from the columns {keys}, and a site runs none of that code. Compute it in the "
            "dataset, as every site then must, and pass it to the model as a column",
        )
    example = rows.columns[used[0]].example
    source = Source(keys[0], type_name(example), list(example.shape), **how)
    # The buyer's example rows must pass the checks that a site applies to its own records.
    for at, cell in enumerate(data.probes[0].columns[used[0]]):
        try:
            source.read(cell)
        except ValueError as cause:
            raise data.probes[0].error(at, f"at a site, the column {keys[0]!r} {cause}") from None
    return source


def describe(document: Document, parts: Parts, rows: Rows) -> list[Record]:
    """Returns the "columns" entry of graph.json, or raises if federated sites cannot train it."""
    for _, place in parts.graph.branches:
        message = f"Python branches on the data {place}, and a site could not check its records"
        raise error("UNSUPPORTED", message)
    if parts.steps:
        message = "sites cannot share the statistics of a batch norm that learns"
        raise error(
            "UNSUPPORTED",
            f'{message}; use group norm, or a pretrained model with batch_norm="frozen"',
        )
    if parts.training.couples_samples or not parts.training.takes_one_sample:
        message = "the loss of a batch is not the mean of its samples' losses"
        raise error("UNSUPPORTED", f"{message}, and a site runs one record at a time")
    fields = (node for _, nodes in document.arrays.values() for node in nodes)
    entries = (asdict(_source(node, rows)) for node in fields)
    return [{name: value for name, value in each.items() if value is not None} for each in entries]

"""Reads the rows of a dataset as tensors of fixed shapes."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy
import torch

from .. import _data
from .._errors import Error, error
from .._library import logger

# The data collator of transformers' Trainer passes these columns to the model as `labels`.
_LABEL_COLUMNS = ("label", "label_ids")


@dataclass
class Column:
    """A dataset's column. `key` finds it in a row, and `keyword` (or position) passes it on."""

    key: str | int
    keyword: str | None
    example: torch.Tensor
    padding: int | None = None  # If this is set, shorter cells are filled with it.


class Ragged(Exception):
    """A column has rows of different lengths, and `Rows.pad` has not been called."""


@dataclass
class Batch:
    """Some rows of a dataset. `computed` caches the values derived from them."""

    what: str
    indices: Sequence[int]
    columns: list[torch.Tensor]
    computed: dict[object, Any] = field(default_factory=dict)

    def __len__(self) -> int:
        return len(self.indices)

    def select(self, positions: Sequence[int]) -> Batch:
        indices = [self.indices[at] for at in positions]
        return Batch(self.what, indices, [column[list(positions)] for column in self.columns])

    def error(self, position: int, message: str) -> Error:
        return error("INVALID", f"{self.what}, row {self.indices[position]}: {message}")


def _tensor(value: Any) -> torch.Tensor | None:
    """Converts a cell to a tensor, or returns None if it is not numeric, such as text."""
    if _data._is_instance(value, "PIL.Image", "Image"):
        return torch.from_numpy(numpy.atleast_3d(numpy.array(value))).permute(2, 0, 1)
    try:
        tensor = value if torch.is_tensor(value) else torch.from_numpy(numpy.array(value))
    except (TypeError, ValueError, RuntimeError):
        return None
    tensor = tensor.detach().cpu()
    return tensor.float() if tensor.is_floating_point() else tensor


def _row_as_mapping(row: Any) -> Mapping[Any, Any]:
    if isinstance(row, Mapping):
        return row
    return dict(enumerate(row if isinstance(row, (tuple, list)) else [row]))


def _column_keywords(
    row: Mapping[str, Any], function: Callable[..., Any], is_loss: bool
) -> dict[str, str]:
    """Maps each column that the function accepts to the keyword that it is passed as."""
    parameters = list(inspect.signature(function).parameters.values())[int(is_loss) :]
    named = {p.name: p for p in parameters if p.kind not in (p.VAR_KEYWORD, p.VAR_POSITIONAL)}
    # Every transformers model accepts **kwargs, but few can handle extra columns there.
    takes_all = any(p.kind == p.VAR_KEYWORD for p in parameters) and (is_loss or not named)
    numeric = [name for name, value in row.items() if _tensor(value) is not None]
    keywords = {name: name for name in row if name in named or (takes_all and name in numeric)}
    label = next((name for name in _LABEL_COLUMNS if name in row), None)
    if "labels" in named and "labels" not in row and label is not None:
        keywords.setdefault(label, "labels")
    who = "the loss" if is_loss else "the model"
    for name, parameter in named.items():
        if parameter.default is parameter.empty and name not in keywords.values():
            raise error("USAGE", f'{who} takes "{name}", but the rows have only {list(row)}')
    if not keywords:
        raise error("USAGE", f"{who} takes none of the columns {list(row)}")
    if unused := [name for name in numeric if name not in keywords]:
        logger.warning("%s does not take the columns %s, so they are left out", who, unused)
    return keywords


class Rows:
    """A sized dataset whose rows are dicts or tuples."""

    def __init__(self, what: str, dataset: Any) -> None:
        sized = hasattr(dataset, "__len__") and hasattr(dataset, "__getitem__")
        other = _data.is_path(dataset) or _data._is_instance(dataset, "pandas", "DataFrame")
        if other or not sized or isinstance(dataset, (Mapping, torch.utils.data.IterableDataset)):
            raise error(
                "USAGE",
                f"{what}: expected a list of rows, or a dataset of torch or datasets that has a "
                f"length, not {type(dataset).__name__}",
            )
        if len(dataset) == 0:
            raise error("INVALID", f"{what} has no rows")
        self.what = what
        self.count = len(dataset)
        self.columns: list[Column] = []
        self._dataset = dataset

    def choose_columns(self, function: Callable[..., Any], is_loss: bool) -> None:
        """Selects the columns that the function accepts. The first row fixes their shapes."""
        row = self._dataset[0]
        entries = _row_as_mapping(row)
        keywords: Mapping[Any, str | None] = dict.fromkeys(entries)
        if isinstance(row, Mapping):
            keywords = _column_keywords(row, function, is_loss)
        self.columns = [Column(k, word, self._cell(0, entries, k)) for k, word in keywords.items()]

    def _cell(self, index: int, entries: Mapping[Any, Any], key: str | int) -> torch.Tensor:
        where = f"{self.what}, row {index}: the column {key!r}"
        if key not in entries:
            raise error("INVALID", f"{where} is missing")
        if (tensor := _tensor(entries[key])) is None:
            kind = type(entries[key]).__name__
            raise error("INVALID", f"{where} has a {kind} that is not an array of numbers")
        return tensor

    def _padded(
        self, cell: torch.Tensor, column: Column, entries: Mapping[Any, Any]
    ) -> torch.Tensor:
        """Fills up a cell whose padding the model can tell, and returns another as it is."""
        masks = (_tensor(value) for key, value in entries.items() if "mask" in str(key))
        is_class = "label" in str(column.key) and column.example.dtype == torch.int64
        if not is_class and all(x is None or x.shape != cell.shape for x in masks):
            return cell
        if column.padding is None:
            raise Ragged
        missing = max(len(column.example) - len(cell), 0)
        return torch.nn.functional.pad(cell, [0, missing], value=column.padding)

    def pad(self, others: Sequence[Rows], token: int) -> str:
        """Gives each vector the length of its longest row, here or in `others`, and names one."""
        longest = 0, ""
        vectors = [column for column in self.columns if column.example.dim() == 1]
        for rows in (self, *others):
            for index in range(rows.count):
                entries = _row_as_mapping(rows._dataset[index])
                for column in vectors:
                    cell = rows._cell(index, entries, column.key)
                    if cell.dim() == 1 and len(cell) > len(column.example):
                        column.example = (
                            column.example if len(column.example) else cell
                        ).new_zeros(len(cell))
                    longest = max(longest, (cell.numel(), f"{rows.what}, row {index}"))
        for column in vectors:
            name = str(column.key)
            is_class = "label" in name and column.example.dtype == torch.int64
            column.padding = -100 if is_class else token if name.endswith("input_ids") else 0
        return f"{longest[1]}: all rows are padded to its {longest[0]} elements"

    def _row(self, index: int) -> list[torch.Tensor]:
        entries = _row_as_mapping(self._dataset[index])
        cells = []
        for column in self.columns:
            cell, example = self._cell(index, entries, column.key), column.example
            if cell.dim() == example.dim() == 1 and len(cell) != len(example):
                cell = self._padded(cell if len(cell) else cell.to(example.dtype), column, entries)
            cells.append(cell.float() if example.is_floating_point() else cell)
            if cell.shape != example.shape or cells[-1].dtype != example.dtype:
                raise error(
                    "INVALID",
                    f"{self.what}, row {index}: the column {column.key!r} is {cell.dtype} "
                    f"{list(cell.shape)}, but {example.dtype} {list(example.shape)} in the first "
                    "row of data. All rows need one type and shape, so resize images. Only labels, "
                    "and the columns of a dict that have a mask of their length, may be shorter",
                )
        return cells

    def _stacked(self, indices: Sequence[int], rows: Sequence[list[torch.Tensor]]) -> Batch:
        return Batch(self.what, indices, [torch.stack(cells) for cells in zip(*rows)])

    def batch(self, indices: Sequence[int]) -> Batch:
        """Returns these rows as a batch. Indices past the end wrap around."""
        indices = [index % self.count for index in indices]
        return self._stacked(indices, [self._row(index) for index in indices])

    def batches(self, size: int, total: int) -> Iterator[tuple[Batch, int]]:
        """Reads `total` rows in order, and yields full batches, each with its number of new rows.

        A batch starts with one repeated row, which is the last of the previous batch if there is
        one.
        """
        indices, rows = [0], [self._row(0)]
        for start in range(0, total, size - 1):
            new = [at % self.count for at in range(start, min(start + size - 1, total))]
            indices, rows = indices[-1:] + new, rows[-1:] + [self._row(index) for index in new]
            missing = size - len(rows)
            yield (
                self._stacked(indices + indices[-1:] * missing, rows + rows[-1:] * missing),
                len(new),
            )

    def is_augmented(self) -> bool:
        """Returns whether reading rows twice gives different values.

        Several rows are tried, since a random flip changes only half of them.
        """
        first, second = self.batch(range(16)), self.batch(range(16))
        pairs = zip(first.columns, second.columns)
        return not all(torch.equal(a.nan_to_num(), b.nan_to_num()) for a, b in pairs)

"""Converts rows as version 1 of the conversion did, to verify results trained on its output.

A result records the digest of its JSON Lines, so these functions must keep their faults: they round
decimals, widen small floats, and give up on bytes.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from . import _data, _tables
from ._library import Record


def _row_to_record(row: Mapping[str, Any], mark: str | None) -> Record:
    record = {}
    for name, value in row.items():
        try:
            record[name] = _data.plain(value)
        except TypeError:
            if mark is not None:
                record[name] = mark
    return record


def converted(rows: Iterable[Record], schema: Any) -> Iterator[Record]:
    """Converts a table's rows as `init` and `gradmill-convert` did in format 1."""
    return (_row_to_record(row, "<not text>") for row in _tables.featured(rows, schema))


def file_rows(path: str, root: str, converts: bool = True) -> Iterator[Record]:
    with _tables.opened(path, root) as (rows, schema):
        yield from converted(rows, schema) if converts else rows


def dataset_rows(dataset: Any) -> Iterator[Record]:
    batches = dataset.with_format("arrow").iter(1024)
    return converted(_tables.batch_rows(batches), dataset.features.arrow_schema)


def rows(what: str, data: Any, converts: bool) -> Iterator[Any]:
    """Returns the rows as `train` wrote them in format 1, or with `converts` as `init` did."""
    given: Iterable[Any]
    if _data.is_table(data):
        root = os.fsdecode(data)
        given = (row for path in _data.table_files(root) for row in file_rows(path, root, converts))
    elif _data._is_instance(data, "pyarrow", "Table"):  # Iterating over it would give the columns.
        given = _tables.batch_rows([data])
    else:
        given = _data.bare_rows(what, data)
    return (_row_to_record(row, None) if isinstance(row, Mapping) else row for row in given)

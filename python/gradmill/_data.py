"""Writes training rows from Python objects as JSON Lines.

It accepts objects of pandas, numpy and other libraries without importing any of them.
"""

from __future__ import annotations

import datetime
import decimal
import glob
import json
import math
import os
import re
import sys
import uuid
from collections.abc import Callable, Iterator, Mapping
from typing import IO, Any

from . import _tables
from ._errors import error
from ._library import logger
from ._progress import Progress

_NOT_JSON = " cannot be written as JSON"
_NO_DATA = re.compile(
    r"(README|LICENSE|_SUCCESS|(dataset_infos?|dataset_dict|state)\.json|.*\.(md|py|yaml)$).*",
    re.IGNORECASE,
)
_VALIDATION_SPLITS = ("validation", "valid", "val", "dev", "eval", "test")


def _is_instance(value: object, module: str, *classes: str) -> bool:
    """Checks for a class of `module` without importing it: if it is not loaded, none can exist."""
    loaded = sys.modules.get(module)
    return loaded is not None and isinstance(value, tuple(getattr(loaded, c) for c in classes))


def plain(value: Any, exact: Callable[[Any], Any] | None = None) -> Any:
    """Converts a value to JSON's types. Markers of missing values, such as NaN, become None.

    `exact`, if given, is first applied to each value that is not of a JSON type.
    """
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        return value if math.isfinite(value) else None
    if isinstance(value, Mapping):
        return {plain(key, exact): plain(item, exact) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(item, exact) for item in value]
    if exact is not None and (replaced := exact(value)) is not value:
        return plain(replaced, exact)
    pandas = sys.modules.get("pandas")
    if pandas is not None and (value is pandas.NA or value is pandas.NaT):
        return None
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, (datetime.timedelta, uuid.UUID)):
        return str(value)
    if isinstance(value, decimal.Decimal) or _is_instance(value, "numpy", "floating"):
        return plain(float(value))
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if hasattr(value, "tolist"):  # arrays of numpy, PyTorch and Arrow
        return plain(value.tolist(), exact)
    raise TypeError(f"a value of type {type(value).__name__}{_NOT_JSON}")


def _digits_preserved(value: Any) -> Any:
    """Keeps a number's written digits when it is converted for JSON.

    A Decimal such as 12.50 becomes a string, and a narrow float gains no spurious digits.
    """
    if isinstance(value, decimal.Decimal):
        return format(value, "f") if value.is_finite() else None
    # This handles the dtypes of both numpy and PyTorch.
    kind = str(getattr(value, "dtype", "")).rpartition(".")[2]
    return _tables.narrowed(value.tolist(), kind) if kind in ("float32", "float16") else value


def _cell_converted(value: Any) -> Any:
    """Converts a table's cell. Bytes are decoded, since some databases export text that way."""
    if not isinstance(value, (bytes, bytearray)):
        return _digits_preserved(value)
    try:
        return value.decode()
    except UnicodeDecodeError:
        raise TypeError("bytes that are not UTF-8") from None


def splits(data: Any, split: str | None = None) -> tuple[Any, Any]:
    """Returns a DatasetDict's training and validation splits, or (data, None) for other data."""
    if not isinstance(data, Mapping):
        if split is not None:
            raise error("USAGE", "split= needs a dataset that has splits")
        return data, None
    name = split or "train"
    if name not in data:
        raise error(
            "USAGE",
            f'data: a dict needs a split "{name}", but has {list(data)[:8]}; '
            "name one as split=, or pass one split or a list of rows",
        )
    held = (
        word + ending for ending in (name.partition("train")[2], "") for word in _VALIDATION_SPLITS
    )
    return data[name], next((data[each] for each in held if each in data and each != name), None)


def is_path(data: object) -> bool:
    return isinstance(data, (str, os.PathLike))


def files(pattern: str) -> list[str]:
    pattern = os.path.expanduser(pattern)
    found = [pattern] if os.path.isfile(pattern) else sorted(glob.glob(pattern, recursive=True))
    return [path for path in found if os.path.isfile(path)]


def _is_named_table(path: str) -> bool:
    return path.lower().endswith(_tables.SUFFIXES)


def is_table(data: Any) -> bool:
    pattern = os.fsdecode(data) if is_path(data) else ""
    return bool(pattern) and any(map(_is_named_table, [pattern, *files(pattern)]))


def others_refuse(pattern: str, others: list[str]) -> None:
    """Raises an error if a pattern matches other data files besides the Parquet tables.

    A dataset's README and similar files are only skipped with a warning.
    """
    for path in others:
        if not _NO_DATA.fullmatch(os.path.basename(path)):
            raise error(
                "INVALID",
                f"{pattern}: matches both Parquet files and {path}; name one kind, such as "
                "*.parquet, or load both and pass their rows",
            )
        logger.warning("%s is left out, because the data is in Parquet files", path)


def table_files(pattern: str) -> list[str]:
    found = files(pattern)
    if not found:
        raise error("NOT_FOUND", f"{pattern}: no such file")
    others_refuse(pattern, [path for path in found if not _is_named_table(path)])
    return [path for path in found if _is_named_table(path)]


def is_plain(value: Any) -> bool:
    try:
        json.dumps(plain(value), ensure_ascii=False).encode()
    except (TypeError, ValueError, RecursionError):
        return False
    return True


def _frame_rows(what: str, frame: Any) -> Iterator[Any]:
    """Returns a frame's rows. As in Parquet, a named index is a column if JSON can hold it."""
    named = [name for name in frame.index.names if name is not None and name not in frame.columns]
    named = [name for name in named if is_plain(list(frame.index.get_level_values(name)[:1]))]
    frame = frame.reset_index(named) if named else frame
    names = list(frame.columns)
    if len(set(names)) < len(names):
        raise error("INVALID", f"{what}: two columns have the same name")
    return (dict(zip(names, row)) for row in frame.itertuples(index=False, name=None))


def bare_rows(what: str, data: Any) -> Any:
    """Returns an iterator over the rows, with their values not yet converted."""
    if _is_instance(data, "pandas", "DataFrame"):
        return _frame_rows(what, data)
    if _is_instance(
        data, "polars", "DataFrame"
    ):  # Iterating over a polars frame would give its columns.
        return data.iter_rows(named=True)
    if not isinstance(data, (bytes, Mapping)):
        try:
            return iter(data)
        except TypeError:
            pass
    raise error(
        "USAGE",
        f"{what}: expected a path, rows, a data frame or a dataset, not {type(data).__name__}",
    )


def _rows(what: str, data: Any) -> Any:
    if is_table(data):
        root = os.fsdecode(data)
        return (row for path in table_files(root) for row in _tables.file_rows(path, root))
    if _is_instance(data, "datasets", "Dataset", "IterableDataset"):
        return _tables.dataset_rows(data)
    if _is_instance(data, "pyarrow", "Table"):
        return _tables.table_rows(data)
    rows = bare_rows(what, data)
    if not (_is_instance(data, "pandas", "DataFrame") or _is_instance(data, "polars", "DataFrame")):
        return rows
    kinds = {name: str(kind).partition("[")[0] for name, kind in zip(data.columns, data.dtypes)}
    return (_tables.Row({k: _tables.narrowed(v, kinds.get(k)) for k, v in r.items()}) for r in rows)


def prompt_rows(what: str, data: Any) -> Iterator[Any]:
    """Returns rows of prompts, wrapping a bare list of messages or token ids as {"prompt": row}."""
    rows = _rows(what, data)
    return ({"prompt": row} if isinstance(row, (list, tuple)) else row for row in rows)


def is_for_rewards(name: str, columns: Mapping[str, Any]) -> bool:
    named = ("prompt", "instruction", "input", "context", "text", "system")
    return name not in named and not any(name in str(column) for column in columns.values())


def _json_line(row: Any, columns: Mapping[str, Any], rewarded: bool) -> bytes:
    if isinstance(row, str):
        row = {"text": row}
    if not isinstance(row, Mapping):
        raise TypeError(f"expected a dict or a string, not {type(row).__name__}")
    record, of_table = {}, isinstance(row, _tables.Row)
    for name, value in row.items():
        if rewarded and isinstance(value, decimal.Decimal) and is_for_rewards(str(name), columns):
            value = float(value)  # Reward functions need a number here, not a string.
        try:
            record[str(name)] = plain(value, _cell_converted if of_table else _digits_preserved)
        except (TypeError, RecursionError) as cause:
            # Write a marker, which the library rejects only if the job reads this column.
            if of_table:
                record[str(name)] = {"$not_text": str(cause).removesuffix(_NOT_JSON)}
            elif columns.get(name, name) is not None or name in columns.values():
                advice = f'columns={{"{name}": None}} leaves it out'
                raise TypeError(f'"{name}": {cause}; {advice}') from None
    return json.dumps(record, ensure_ascii=False).encode() + b"\n"


def write(
    what: str,
    data: Any,
    file: IO[bytes],
    progress: Progress,
    columns: Any = None,
    may_be_empty: bool = False,
    rewarded: bool = False,
) -> None:
    """Writes the rows as JSON Lines: row N, counted from 0, becomes line N + 1.

    `columns` is the job's setting "data.columns".
    """
    columns = columns if isinstance(columns, Mapping) else {}
    count = 0
    try:
        for row in _rows(what, data):
            progress.check()
            if count == 0 and is_path(row) and os.path.isfile(row):
                raise error(
                    "USAGE",
                    f"{what}: {row} is a file, but a list holds rows; name files with one path "
                    'or pattern, such as "data/*.jsonl"',
                )
            try:
                file.write(_json_line(row, columns, rewarded))
            except (TypeError, ValueError) as cause:
                raise error("INVALID", f"{what}, row {count}: {cause}") from None
            count += 1
            if count % 1000 == 0:
                progress.show(what, count, None, " rows")
    finally:
        progress.end_bar()
    if count == 0 and not may_be_empty:
        raise error("INVALID", f"{what} has no rows")

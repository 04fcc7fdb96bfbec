"""Writes rows from Python as JSON Lines. It imports none of the libraries whose objects it takes."""

from __future__ import annotations

import datetime
import decimal
import glob
import json
import math
import os
import re
import sys
import urllib.parse
import uuid
from collections.abc import Iterator, Mapping
from typing import IO, Any

from ._errors import error
from ._library import logger
from ._progress import Progress

_PARQUET_BATCH_ROWS = 256
_NO_DATA = re.compile(
    r"(README|LICENSE|_SUCCESS|dataset_infos?\.json|state\.json|.*\.(md|py|yaml)$).*", re.IGNORECASE
)
_VALIDATION_SPLITS = ("validation", "valid", "val", "dev", "eval", "test")


def _is_a(value: object, module: str, *classes: str) -> bool:
    """Nobody has an object of a library that has not been imported."""
    loaded = sys.modules.get(module)
    return loaded is not None and isinstance(value, tuple(getattr(loaded, c) for c in classes))


def plain(value: Any) -> Any:
    """The value in JSON's types. Whatever stands for a missing value becomes None."""
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        return value if math.isfinite(value) else None
    if isinstance(value, Mapping):
        return {key if isinstance(key, str) else plain(key): plain(v) for key, v in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    pandas = sys.modules.get("pandas")
    if pandas is not None and (value is pandas.NA or value is pandas.NaT):
        return None
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, (datetime.timedelta, uuid.UUID)):
        return str(value)
    if isinstance(value, decimal.Decimal) or _is_a(value, "numpy", "floating"):
        return plain(float(value))
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if hasattr(value, "tolist"):  # numpy, PyTorch and Arrow
        return plain(value.tolist())
    raise TypeError(f"a value of type {type(value).__name__} cannot be written as JSON")


def splits(data: Any) -> tuple[Any, Any]:
    """The training and validation data of a DatasetDict. Other data has only the first."""
    if not isinstance(data, Mapping):
        return data, None
    if "train" not in data:
        raise error(
            "USAGE",
            f'data: a dict needs a split "train", but has {list(data)[:8]}; '
            "pass one split or a list of rows",
        )
    return data["train"], next((data[name] for name in _VALIDATION_SPLITS if name in data), None)


def is_path(data: object) -> bool:
    return isinstance(data, (str, os.PathLike))


def files(pattern: str) -> list[str]:
    pattern = os.path.expanduser(pattern)
    found = [pattern] if os.path.isfile(pattern) else sorted(glob.glob(pattern, recursive=True))
    return [path for path in found if os.path.isfile(path)]


def _is_named_parquet(path: str) -> bool:
    return path.lower().endswith((".parquet", ".pq"))


def is_parquet(data: Any) -> bool:
    pattern = os.fsdecode(data) if is_path(data) else ""
    return bool(pattern) and any(map(_is_named_parquet, [pattern, *files(pattern)]))


def others_refuse(pattern: str, others: list[str]) -> None:
    """A dataset's folder has a card and the like beside its tables."""
    for path in others:
        if not _NO_DATA.fullmatch(os.path.basename(path)):
            raise error(
                "INVALID",
                f"{pattern}: matches both Parquet files and {path}; name one kind, such as "
                "*.parquet, or load both and pass their rows",
            )
        logger.warning("%s is left out, because the data is in Parquet files", path)


def _parquet_files(pattern: str) -> list[str]:
    found = files(pattern)
    if not found:
        raise error("NOT_FOUND", f"{pattern}: no such file")
    others_refuse(pattern, [path for path in found if not _is_named_parquet(path)])
    return [path for path in found if _is_named_parquet(path)]


def partition(path: str, pattern: str) -> dict[str, str | None]:
    """A partitioned table has some of its columns in the names of folders, as in label=1/."""
    folders = [name for name in path.split(os.sep)[:-1] if name not in pattern.split(os.sep)]
    pairs = (map(urllib.parse.unquote, name.split("=", 1)) for name in folders if "=" in name)
    return {key: None if value == "__HIVE_DEFAULT_PARTITION__" else value for key, value in pairs}


def is_plain(value: Any) -> bool:
    try:
        json.dumps(plain(value), ensure_ascii=False).encode()
    except (TypeError, ValueError, RecursionError):
        return False
    return True


def _frame_rows(what: str, frame: Any) -> Iterator[Any]:
    """An index with a name is a column, as in the frame's Parquet file, if JSON can hold it."""
    named = [name for name in frame.index.names if name is not None and name not in frame.columns]
    named = [name for name in named if is_plain(list(frame.index.get_level_values(name)[:1]))]
    frame = frame.reset_index(named) if named else frame
    names = list(frame.columns)
    if len(set(names)) < len(names):
        raise error("INVALID", f"{what}: two columns have the same name")
    return (dict(zip(names, row)) for row in frame.itertuples(index=False, name=None))


def _parquet_rows(pattern: str) -> Iterator[Any]:
    paths = _parquet_files(pattern)
    try:
        import pyarrow.parquet  # type: ignore[import-not-found,import-untyped,unused-ignore]
    except ImportError:
        raise error("UNSUPPORTED", f"{pattern}: Parquet needs `pip install pyarrow`") from None
    for path in paths:
        outer = partition(path, pattern)
        try:
            with pyarrow.parquet.ParquetFile(path, pre_buffer=False, buffer_size=1 << 20) as file:
                for batch in file.iter_batches(_PARQUET_BATCH_ROWS):
                    yield from (outer | row for row in batch.to_pylist())
        except (pyarrow.ArrowException, OSError) as cause:
            raise error("INVALID", f"{path}: {cause}") from None


def _rows(what: str, data: Any) -> Any:
    if is_parquet(data):
        return _parquet_rows(os.fsdecode(data))
    if _is_a(data, "pandas", "DataFrame"):
        return _frame_rows(what, data)
    if _is_a(data, "polars", "DataFrame"):  # iterating over it would give the columns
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


def prompt_rows(what: str, data: Any) -> Iterator[Any]:
    """A row that is a list, of messages or of token ids, is a prompt without other columns."""
    rows = _rows(what, data)
    return ({"prompt": row} if isinstance(row, (list, tuple)) else row for row in rows)


def _line(row: Any, columns: Mapping[str, Any]) -> bytes:
    if isinstance(row, str):
        row = {"text": row}
    if not isinstance(row, Mapping):
        raise TypeError(f"expected a dict or a string, not {type(row).__name__}")
    record = {}
    for name, value in row.items():
        try:
            record[str(name)] = plain(value)
        except (TypeError, RecursionError) as cause:
            if columns.get(name, name) is not None or name in columns.values():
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
) -> None:
    """Row N, counted from 0, becomes line N + 1. `columns` is the job's."""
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
                file.write(_line(row, columns))
            except (TypeError, ValueError) as cause:
                raise error("INVALID", f"{what}, row {count}: {cause}") from None
            count += 1
            if count % 1000 == 0:
                progress.show(what, count, None, " rows")
    finally:
        progress.end_bar()
    if count == 0 and not may_be_empty:
        raise error("INVALID", f"{what} has no rows")

"""Reads rows from Parquet and Arrow, whether they are files or a dataset in memory."""

from __future__ import annotations

import importlib
import json
import struct
import urllib.parse
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import PurePath
from typing import Any

from ._errors import error
from ._library import Record

ARROW = (".arrow", ".feather")
SUFFIXES = (".parquet", ".pq", *ARROW)
_BATCH_ROWS = 256
_NARROW = {"float": "f", "float32": "f", "halffloat": "e", "float16": "e"}


class Row(dict[str, Any]):
    """A dict that marks a row as coming from a table.

    When it is written, its bytes are decoded as text, and a column that JSON cannot hold is an
    error only if the job reads it.
    """


def module(name: str) -> Any:
    try:
        return importlib.import_module(name)
    except ImportError:
        package = name.split(".")[0]
        advice = f"pip install 'gradmill[data]', or pip install {package}"
        raise error("UNSUPPORTED", f"this data needs {package}: {advice}") from None


# ---- values ----


def narrowed(value: Any, kind: object) -> Any:
    """Gives a 32-bit or 16-bit float its shortest round-trip digits: 3.8, not 3.799999952."""
    code = _NARROW.get(str(kind).lower())
    if code is not None and isinstance(value, list):
        return [narrowed(item, kind) for item in value]
    if code is None or not isinstance(value, float):
        return value
    for digits in range(6 if code == "f" else 3, 10):
        short = float(f"{value:.{digits}g}")
        try:
            if struct.unpack(code, struct.pack(code, short))[0] == value:
                return short
        except OverflowError:  # Rounding the largest values to fewer digits can overflow.
            continue
    return value


def _floats_narrowed(value: Any, kind: Any) -> Any:
    kind = getattr(kind, "storage_type", kind)
    if isinstance(value, dict) and hasattr(kind, "get_field_index"):
        kinds = {field.name: field.type for field in kind}
        return {name: _floats_narrowed(item, kinds.get(name)) for name, item in value.items()}
    # pyarrow gives a map as a list of pairs.
    if isinstance(value, list) and hasattr(kind, "item_type"):
        return [(key, _floats_narrowed(item, kind.item_type)) for key, item in value]
    if hasattr(kind, "value_type"):  # an Arrow list, or a dictionary-encoded value
        inner = kind.value_type
        return (
            [_floats_narrowed(v, inner) for v in value]
            if isinstance(value, list)
            else _floats_narrowed(value, inner)
        )
    return narrowed(value, kind)


def _json_features_decoded(value: Any, feature: Any) -> Any:
    """Parses the values that `datasets` stored as JSON strings because their types were mixed."""
    if not isinstance(feature, dict):
        return value
    if isinstance(value, str) and feature.get("_type") == "Json":
        return json.loads(value)
    if isinstance(value, list):
        return [_json_features_decoded(item, feature.get("feature")) for item in value]
    if isinstance(value, dict):
        return {
            name: _json_features_decoded(item, feature.get(name)) for name, item in value.items()
        }
    return value


def featured(rows: Iterable[Record], schema: Any, stored: bool = True) -> Iterator[Row]:
    """Applies the feature metadata of `datasets`. A class label also gets a column NAME_text."""
    described = json.loads((schema.metadata or {}).get(b"huggingface", "{}"))
    features = described.get("info", {}).get("features", {})
    for row in rows:
        record = Row()
        for name, value in row.items():
            feature = features.get(name)
            record[name] = _json_features_decoded(value, feature) if stored else value
            classes = feature.get("names") if isinstance(feature, dict) else None
            if isinstance(classes, list) and isinstance(value, int) and 0 <= value < len(classes):
                record.setdefault(f"{name}_text", classes[value])
        yield record


def _records(rows: Iterable[Record], schema: Any, stored: bool = True) -> Iterator[Row]:
    narrow = {field.name: field.type for field in schema if "float" in str(field.type)}
    for row in featured(rows, schema, stored):
        row.update(
            {
                name: _floats_narrowed(row[name], kind)
                for name, kind in narrow.items()
                if name in row
            }
        )
        yield row


# ---- tables ----


def batch_rows(batches: Iterable[Any]) -> Iterator[Record]:
    for batch in batches:
        for first in range(0, batch.num_rows, _BATCH_ROWS):
            yield from batch.slice(first, _BATCH_ROWS).to_pylist()


def _partition_columns(path: str, root: str) -> Record:
    """Returns the columns that a Hive-partitioned table keeps in folder names such as label=1/."""
    folders = [name for name in PurePath(path).parts[:-1] if name not in PurePath(root).parts]
    pairs = (map(urllib.parse.unquote, name.split("=", 1)) for name in folders if "=" in name)
    return {key: None if value == "__HIVE_DEFAULT_PARTITION__" else value for key, value in pairs}


@contextmanager
def opened(path: str, root: str) -> Iterator[tuple[Iterator[Record], Any]]:
    """Yields a file's raw rows and its schema. `root` is the path that the user named."""
    parquet, arrow = module("pyarrow.parquet"), module("pyarrow")
    is_arrow = path.lower().endswith(ARROW)
    try:
        with arrow.memory_map(path) if is_arrow else arrow.OSFile(path) as file:
            if not is_arrow:
                reader = parquet.ParquetFile(file, pre_buffer=False, buffer_size=1 << 20)
                schema, batches = reader.schema_arrow, reader.iter_batches(_BATCH_ROWS)
            elif file.read_at(6, 0) == b"ARROW1":
                reader = arrow.ipc.open_file(file)
                schema = reader.schema
                batches = map(reader.get_batch, range(reader.num_record_batches))
            else:
                batches = arrow.ipc.open_stream(file)
                schema = batches.schema
            outer = _partition_columns(path, root)
            yield (outer | row for row in batch_rows(batches)), schema
    except (arrow.ArrowException, OSError, ValueError) as cause:
        raise error("INVALID", f"{path}: {cause}") from None


def file_rows(path: str, root: str) -> Iterator[Row]:
    with opened(path, root) as (rows, schema):
        yield from _records(rows, schema)


def table_rows(table: Any) -> Iterator[Row]:
    return _records(batch_rows([table]), table.schema)


def dataset_rows(dataset: Any) -> Iterator[Row]:
    """Returns a Hugging Face dataset's rows, after its own format or transform if it has one."""
    if dataset.features is None:
        return map(Row, dataset)
    schema, shown = dataset.features.arrow_schema, getattr(dataset, "format", None)
    if shown is None or shown["type"] is not None or shown["columns"] != dataset.column_names:
        return _records(dataset, schema, stored=False)
    return _records(batch_rows(dataset.with_format("arrow").iter(_BATCH_ROWS)), schema)

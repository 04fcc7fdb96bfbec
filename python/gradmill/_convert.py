"""Converts a published dataset to JSON Lines. This is also the command `gradmill-convert`.

Files and splits keep their names, so that the library alone decides which are trained on.
"""

from __future__ import annotations

import argparse
import glob
import hashlib
import importlib
import json
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from . import _data
from ._errors import Error, error
from ._library import Record, StrPath, logger
from ._progress import Progress

_SOURCE_FILE = "gradmill_source.json"
_HUB = re.compile(r"hf://datasets/(\w[\w.-]*/\w[\w.-]*)(?:@([\w.-]+))?(?:/(\w[\w.+-]*))?/?")
_ARROW = (".arrow", ".feather")
_TABLES = (".parquet", ".pq", *_ARROW)
_RECORDS = re.compile(r".*\.(jsonl?|ndjson|csv|tsv)(\.gz)?", re.IGNORECASE)
_BATCH_ROWS = 256

Rows = Callable[[], Iterable[Record]]


class _Source(NamedTuple):
    name: str
    origin: Record  # its "source" and "revision"
    tables: Callable[[], dict[Path, Rows]]  # by the file that each becomes
    pattern: str = ""  # of the files that the user has named; "": the whole folder


def _module(name: str) -> Any:
    try:
        return importlib.import_module(name)
    except ImportError:
        message = f"this data needs {name.split('.')[0]}: pip install 'gradmill[data]'"
        raise error("UNSUPPORTED", message) from None


# ---- rows ----


def _decoded(value: Any, feature: Any) -> Any:
    """`datasets` stores values of mixed types as JSON strings, and says so in its features."""
    if not isinstance(feature, dict):
        return value
    if isinstance(value, str) and feature.get("_type") == "Json":
        return json.loads(value)
    if isinstance(value, list):
        return [_decoded(item, feature.get("feature")) for item in value]
    if isinstance(value, dict):
        return {name: _decoded(item, feature.get(name)) for name, item in value.items()}
    return value


def _record(row: Record, features: Record) -> Record:
    """A class gets its name beside its number. An image leaves a mark, which a job then refuses."""
    record = {}
    for name, value in row.items():
        feature = features.get(name)
        try:
            record[name] = _data.plain(_decoded(value, feature))
        except TypeError:
            record[name] = "<not text>"
        classes = feature.get("names") if isinstance(feature, dict) else None
        if isinstance(classes, list) and isinstance(value, int) and 0 <= value < len(classes):
            record.setdefault(f"{name}_text", classes[value])
    return record


def _records(rows: Iterable[Record], schema: Any) -> Iterator[Record]:
    described = json.loads((schema.metadata or {}).get(b"huggingface", "{}"))
    features = described.get("info", {}).get("features", {})
    return (_record(row, features) for row in rows)


def _batch_rows(batches: Iterable[Any]) -> Iterator[Record]:
    for batch in batches:
        for first in range(0, batch.num_rows, _BATCH_ROWS):
            yield from batch.slice(first, _BATCH_ROWS).to_pylist()


def _file_rows(path: Path, root: Path) -> Iterator[Record]:
    arrow, parquet = _module("pyarrow"), _module("pyarrow.parquet")
    try:
        with arrow.memory_map(str(path)) as file:
            if path.suffix.lower() not in _ARROW:
                reader = parquet.ParquetFile(file, pre_buffer=False)
                schema, batches = reader.schema_arrow, reader.iter_batches(_BATCH_ROWS)
            elif file.read_at(6, 0) == b"ARROW1":
                reader = arrow.ipc.open_file(file)
                schema = reader.schema
                batches = map(reader.get_batch, range(reader.num_record_batches))
            else:
                batches = arrow.ipc.open_stream(file)
                schema = batches.schema
            outer = _data.partition(str(path), str(root))
            yield from _records((outer | row for row in _batch_rows(batches)), schema)
    except (arrow.ArrowException, OSError) as cause:
        raise error("INVALID", f"{path}: {cause}") from None


# ---- sources ----


def _is_table(path: Path) -> bool:
    """`datasets` keeps the results of `map` beside a saved dataset."""
    return path.suffix.lower() in _TABLES and not re.fullmatch(r"cache-\w+\.arrow", path.name)


def _digest(files: list[Path], root: Path) -> str:
    digest = hashlib.sha256()
    for path in files:
        digest.update(os.fsencode(f"{path.relative_to(root)} {path.stat().st_size}\n"))
        with path.open("rb") as file:
            while part := file.read(1 << 20):
                digest.update(part)
    return digest.hexdigest()


def _others_warn(paths: Iterable[Path], tables: list[Path]) -> None:
    """A file with a table's name is a copy of it, and so is an earlier conversion."""
    names = {table.name.partition(".")[0] for table in tables}
    others = [
        path
        for path in paths
        if _RECORDS.fullmatch(path.name)
        and not _data._NO_DATA.fullmatch(path.name)
        and path.name != _SOURCE_FILE
        and path.name.partition(".")[0] not in names
    ]
    if others:
        more = f" and {len(others) - 1} more" if others[1:] else ""
        logger.warning("left out, because the data is in Parquet or Arrow: %s%s", others[0], more)


def _local(data: str) -> _Source:
    folder = os.path.isdir(data)
    found = _data.files(os.path.join(glob.escape(data), "**", "*") if folder else data)
    files = [Path(path).absolute() for path in found if _is_table(Path(path))]
    if not files:
        raise error("NOT_FOUND", f"{data}: there is no Parquet or Arrow file")
    if folder:
        _others_warn(map(Path, found), files)
    else:
        _data.others_refuse(data, [path for path in found if not _is_table(Path(path))])
    root = Path(data).absolute() if folder else Path(os.path.commonpath([f.parent for f in files]))
    tables: dict[Path, Rows] = {
        path.relative_to(root).with_suffix(".jsonl"): partial(_file_rows, path, root)
        for path in files
    }
    origin = {"source": os.path.abspath(data), "revision": _digest(files, root)}
    if not folder and len(files) == 1:
        return _Source(files[0].stem, origin, lambda: tables, str(*tables))
    return _Source(root.resolve().name, origin, lambda: tables, "" if folder else "**/*.jsonl")


def _split_rows(split: Any) -> Iterator[Record]:
    batches = split.with_format("arrow").iter(_BATCH_ROWS)
    return _records(_batch_rows(batches), split.features.arrow_schema)


def _hub_tables(name: str, subset: str | None, commit: str) -> dict[Path, Rows]:
    datasets = _module("datasets")
    try:
        splits = datasets.load_dataset(name, subset, revision=commit)
    except (ValueError, RuntimeError, datasets.exceptions.DatasetsError) as cause:
        reason = str(cause).partition("\nExample of usage")[0].replace("\n", " ")
        advice = f"; name one as hf://datasets/{name}/CONFIG" if "onfig" in reason else ""
        raise error("INVALID", f"{name}: {reason}{advice}") from None
    return {Path(f"{word}.jsonl"): partial(_split_rows, split) for word, split in splits.items()}


def _hub(data: str) -> _Source:
    named = _HUB.fullmatch(data)
    if named is None:
        raise error("USAGE", f"{data}: expected hf://datasets/ORG/NAME[@REVISION][/CONFIG]")
    name, revision, subset = named.groups()
    hub, errors = _module("huggingface_hub"), _module("huggingface_hub.errors")
    try:
        commit = hub.HfApi().dataset_info(name, revision=revision).sha
    except (errors.RepositoryNotFoundError, errors.RevisionNotFoundError):
        message = f"{data}: the Hub has no such dataset; a private one needs `hf auth login`"
        raise error("NOT_FOUND", message) from None
    except Exception as cause:  # noqa: BLE001 - the HTTP library differs between versions
        raise error("UNAVAILABLE", f"{data}: the Hub does not answer: {cause}") from None
    short = "-".join(filter(None, (name.split("/")[1], subset)))
    origin = {"source": data, "revision": commit}
    return _Source(short, origin, partial(_hub_tables, name, subset, commit))


# ---- the conversion ----


def _write(source: _Source, folder: Path, progress: Progress) -> None:
    for name, rows in source.tables().items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        with (folder / name).open("xb") as file:
            _data.write(name.stem, rows(), file, progress, may_be_empty=True)
    (folder / _SOURCE_FILE).write_text(json.dumps(source.origin, indent=2) + "\n")


def convert(data: StrPath, parent: StrPath, progress: Progress) -> str:
    """Returns the file, pattern or folder that takes the place of `data`.

    It lies in a folder of `parent` that is named after the revision, so that is converted once.
    """
    given = os.path.expanduser(os.fsdecode(data))
    source = _hub(given) if given.startswith("hf://") else _local(given)
    name = re.sub(r"[^\w-]+", "-", source.name).strip("-")[:64] or "data"
    key = hashlib.sha256(json.dumps(source.origin).encode()).hexdigest()[:8]
    folder = Path(parent, f"{name}.{key}")
    try:
        if not (folder / _SOURCE_FILE).is_file():
            work = Path(tempfile.mkdtemp(prefix=f".{name}.", dir=parent))
            try:
                (work / "whole").mkdir()
                _write(source, work / "whole", progress)
                (work / "whole").rename(folder)
            finally:
                shutil.rmtree(work)
    except OSError as cause:
        raise error("IO", f"{given} could not be converted: {cause}") from None
    place = glob.escape(str(folder)) if "*" in source.pattern else folder
    return str(Path(place, source.pattern))


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="gradmill-convert",
        description="Converts a dataset to JSON Lines, and prints where they are.",
    )
    parser.add_argument(
        "data", help="Parquet or Arrow files, their folder, or hf://datasets/ORG/NAME"
    )
    parser.add_argument("folder", help="where the new folder is made")
    parser.add_argument("--json", action="store_true", help="print the path or the error as JSON")
    given = parser.parse_args()
    try:
        path = convert(given.data, given.folder, Progress(None, None, None))
    except Error as failure:
        if given.json:
            print(json.dumps({"status": failure.status, "message": failure.message}))
        sys.exit(1 if given.json else f"gradmill-convert: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
    print(json.dumps({"path": path}) if given.json else path)

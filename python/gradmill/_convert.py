"""Converts a published dataset to JSON Lines. This is also the command `gradmill-convert`.

Files and splits keep their names, so that the library alone decides which are trained on.
"""

from __future__ import annotations

import argparse
import contextlib
import decimal
import fnmatch
import glob
import hashlib
import itertools
import json
import os
import re
import shutil
import sys
import urllib.parse
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from . import _data, _format1, _scratch, _tables
from ._errors import Error, error
from ._library import Record, StrPath, logger
from ._progress import Progress, interrupt_on_signals

_FORMAT = 2
_READERS: dict[int, ModuleType] = {1: _format1, _FORMAT: _tables}
_SOURCE_FILE = "gradmill_source.json"
_HUB = re.compile(r"hf://datasets/(\w[\w.-]*/\w[\w.-]*)(?:@([\w.%-]+))?(?:/(.*?))?/?")
_RECORDS = re.compile(r".*\.(jsonl?|ndjson|csv|tsv)(\.gz)?", re.IGNORECASE)

# Maps each output file to its source: a function that yields rows, or the path of a file that the
# library can read itself, which is only copied.
Tables = dict[Path, "Callable[[], Iterable[Record]] | Path"]


class Choice(NamedTuple):
    """The config, split and output format that the user asked for.

    Config and split matter here only for the Hub. For other data, the library selects them.
    """

    config: str | None = None
    split: str | None = None
    format: int = _FORMAT


class _Contents(NamedTuple):
    tables: Tables
    pattern: str = ""  # matches the files that the user named; "" means the whole folder


class _Source(NamedTuple):
    name: str
    origin: Record  # the "source" and "revision" that identify the data
    contents: Callable[[], _Contents]
    pattern: str = ""  # the same as _Contents.pattern, if it is known before loading


# ---- files ----


def _is_table(path: Path) -> bool:
    """Returns whether the file is a table to convert, and not a cache left by `datasets.map`."""
    return path.suffix.lower() in _tables.SUFFIXES and not re.fullmatch(
        r"cache-\w+\.arrow", path.name
    )


def _digest(files: list[Path], root: Path) -> str:
    digest = hashlib.sha256()
    for path in files:
        digest.update(os.fsencode(f"{path.relative_to(root)} {path.stat().st_size}\n"))
        with path.open("rb") as file:
            while part := file.read(1 << 20):
                digest.update(part)
    return digest.hexdigest()


def _skipped_files_warn(paths: Iterable[Path], tables: list[Path]) -> None:
    """Warns of JSON or CSV files that are skipped because the folder has Parquet or Arrow tables.

    A file named like a table is taken for a copy of it and needs no warning, nor does an earlier
    conversion.
    """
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


def _local_source(data: str, choice: Choice) -> _Source:
    folder = os.path.isdir(data)
    found = _data.files(os.path.join(glob.escape(data), "**", "*") if folder else data)
    files = [Path(path).absolute() for path in found if _is_table(Path(path))]
    if not files:
        raise error("NOT_FOUND", f"{data}: there is no Parquet or Arrow file")
    if folder:
        _skipped_files_warn(map(Path, found), files)
    else:
        _data.others_refuse(data, [path for path in found if not _is_table(Path(path))])
    root = Path(data).absolute() if folder else Path(os.path.commonpath([f.parent for f in files]))
    read = _READERS[choice.format].file_rows
    tables: Tables = {
        path.relative_to(root).with_suffix(".jsonl"): partial(read, str(path), str(root))
        for path in files
    }
    origin = {"source": os.path.abspath(data), "revision": _digest(files, root)}
    contents = partial(_Contents, tables)
    if not folder and len(files) == 1:
        return _Source(files[0].stem, origin, contents, str(*tables))
    return _Source(root.resolve().name, origin, contents, "" if folder else "**/*.jsonl")


# ---- the Hub ----


def _hub_files(name: str, commit: str, files: list[str], choice: Choice) -> _Contents:
    hub = _tables.module("huggingface_hub")
    tables: Tables = {}
    for file in files:
        path = hub.hf_hub_download(name, file, repo_type="dataset", revision=commit)
        if file.lower().endswith(_tables.SUFFIXES):
            root = path[: -len(file)]
            rows = partial(_READERS[choice.format].file_rows, path, root)
            tables[Path("data", file).with_suffix(".jsonl")] = rows
        else:
            tables[Path("data", file)] = Path(path)
    return _Contents(tables, str(*tables) if len(tables) == 1 else "data/**/*")


def _hub_splits(name: str, commit: str, choice: Choice, alone: bool) -> _Contents:
    """Loads a Hub dataset's splits.

    If one split is named, those that could serve for validation are loaded too, unless `alone` is
    set.
    """
    datasets = _tables.module("datasets")
    more: Record = {}
    if choice.split is not None:
        files = datasets.load_dataset_builder(
            name, choice.config, revision=commit
        ).config.data_files
        if choice.split not in files:
            known = ", ".join(map(str, files))
            raise error("USAGE", f'{name} has no split "{choice.split}"; it has {known}')
        wanted = (w for w in files if w == choice.split or not (alone or "train" in str(w)))
        more = {"data_files": {str(w): list(files[w]) for w in wanted}}
        # The checks would fail on the splits that are left out.
        more["verification_mode"] = "no_checks"
    splits = datasets.load_dataset(name, choice.config, revision=commit, **more)
    read = _READERS[choice.format].dataset_rows
    tables: Tables = {Path(f"{word}.jsonl"): partial(read, split) for word, split in splits.items()}
    return _Contents(tables, str(*tables) if alone else "")


def _hub_contents(name: str, commit: str, rest: str, choice: Choice) -> _Contents:
    """Resolves `rest`, the path after a Hub dataset's name.

    It is tried as a file or a pattern first, and then as a config, a split or a folder.
    """
    files = _tables.module("huggingface_hub").list_repo_files if rest else None
    listed = files(name, repo_type="dataset", revision=commit) if files else []
    listed = [path for path in listed if not {"..", ""} & set(re.split(r"[/\\:]", path))]
    named = [path for path in listed if path == rest or fnmatch.fnmatchcase(path, rest)]
    if not named and "/" not in rest and not _RECORDS.fullmatch(rest):
        datasets = _tables.module("datasets")
        if not rest or rest in datasets.get_dataset_config_names(name, revision=commit):
            config = rest or choice.config
            if choice.config not in (None, config):
                raise error("USAGE", f'both "{rest}" and "{choice.config}" are named as the config')
            return _hub_splits(name, commit, choice._replace(config=config), alone=False)
        if not any(path.startswith(f"{rest}/") for path in listed):
            return _hub_splits(name, commit, choice._replace(split=rest), alone=True)
    named = named or [path for path in listed if path.startswith(f"{rest}/")]
    if not named:
        raise error("NOT_FOUND", f'{name} has no file "{rest}"')
    if choice.config is not None:
        raise error("USAGE", f'"{rest}" names files, so no config can be chosen')
    return _hub_files(name, commit, named, choice)


def _hub_load(name: str, commit: str, rest: str, choice: Choice) -> _Contents:
    try:
        contents = _hub_contents(name, commit, rest, choice)
    except (Error, OSError):
        raise
    except Exception as cause:  # noqa: BLE001 - `datasets` raises many kinds
        reason = str(cause).partition("\nExample of usage")[0].replace("\n", " ")
        advice = f"; name one as hf://datasets/{name}/CONFIG" if "onfig" in reason else ""
        raise error("INVALID", f"{name}: {reason}{advice}") from None
    if choice.config is None:
        return contents
    tables = {Path(choice.config, path): rows for path, rows in contents.tables.items()}
    return _Contents(tables, contents.pattern and f"{choice.config}/{contents.pattern}")


def _hub_commit(data: str, name: str, revision: str | None) -> str:
    if revision is not None and re.fullmatch(r"[0-9a-f]{40}", revision):
        return revision
    hub, errors = _tables.module("huggingface_hub"), _tables.module("huggingface_hub.errors")
    try:
        return str(hub.HfApi().dataset_info(name, revision=revision).sha)
    except (errors.RepositoryNotFoundError, errors.RevisionNotFoundError):
        message = f"{data}: the Hub has no such dataset; a private one needs `hf auth login`"
        raise error("NOT_FOUND", message) from None
    except Exception as cause:  # noqa: BLE001 - the HTTP library differs between versions
        raise error("UNAVAILABLE", f"{data}: the Hub does not answer: {cause}") from None


def _hub_source(data: str, choice: Choice, parent: StrPath | None = None) -> _Source:
    """Resolves an hf://datasets/ URL.

    If the Hub is unreachable, the latest conversion in `parent` is used instead.
    """
    named = _HUB.fullmatch(data)
    if named is None:
        expected = "hf://datasets/ORG/NAME[@REVISION][/CONFIG], or a split or a file for CONFIG"
        raise error("USAGE", f"{data}: expected {expected}")
    name, revision, rest = named[1], named[2] and urllib.parse.unquote(named[2]), named[3] or ""
    chosen = {"config": choice.config, "split": choice.split}
    words = (name.split("/")[1], rest if "/" not in rest else "", choice.config)

    def source(commit: str) -> _Source:
        origin = {"source": data, "revision": commit} | {k: v for k, v in chosen.items() if v}
        load = partial(_hub_load, name, commit, rest, choice)
        return _Source("-".join(filter(None, words)), origin, load)

    try:
        return source(_hub_commit(data, name, revision))
    except Error as failure:
        if failure.status == "NOT_FOUND" or parent is None:
            raise
        notes = sorted(Path(parent).glob(f"*/{_SOURCE_FILE}"), key=os.path.getmtime, reverse=True)
        for note in notes:
            earlier = source(str(_source_note_read(note.parent).get("revision")))
            if _folder_name(earlier, choice) == note.parent.name:
                logger.warning(
                    "%s; its earlier conversion %s is used", failure.message, note.parent
                )
                return earlier
        raise


# ---- the conversion ----


def _source_note_read(folder: Path) -> Record:
    try:
        return dict(json.loads((folder / _SOURCE_FILE).read_bytes()))
    except (OSError, ValueError, TypeError):
        return {}


def _folder_name(source: _Source, choice: Choice) -> str:
    """Names a conversion's folder, hashing in the format so that no outdated one is reused."""
    name = re.sub(r"[^\w-]+", "-", source.name).strip("-")[:64] or "data"
    key = json.dumps(source.origin if choice.format == 1 else [choice.format, source.origin])
    return f"{name}.{hashlib.sha256(key.encode()).hexdigest()[:8]}"


def _decimal_columns_track(rows: Iterable[Record], names: set[str]) -> Iterator[Record]:
    for row in rows:
        names.update(name for name, value in row.items() if isinstance(value, decimal.Decimal))
        yield row


def decimals(paths: Iterable[StrPath], columns: Any) -> set[str]:
    """Returns the decimal columns, which the conversion wrote as strings to keep their digits.

    A reward function gets them as numbers, as it does from the original table.
    """
    folders = {each for path in paths for each in (Path(path), *Path(path).absolute().parents)}
    noted = (_source_note_read(folder).get("decimals") for folder in folders)
    names = {str(name) for listed in noted if isinstance(listed, list) for name in listed}
    columns = columns if isinstance(columns, dict) else {}
    return {name for name in names if _data.is_for_rewards(name, columns)}


def _write(source: _Source, folder: Path, progress: Progress) -> None:
    contents = source.contents()
    numbers: set[str] = set()
    for name, rows in contents.tables.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        if isinstance(rows, Path):
            shutil.copyfile(rows, folder / name)
            continue
        with (folder / name).open("xb") as file:
            given = _decimal_columns_track(rows(), numbers)
            _data.write(name.stem, given, file, progress, may_be_empty=True)
    note = source.origin | ({"files": contents.pattern} if contents.pattern else {})
    note |= {"decimals": sorted(numbers)} if numbers else {}
    (folder / _SOURCE_FILE).write_text(json.dumps(note, indent=2) + "\n")


def convert(
    data: StrPath, parent: StrPath, progress: Progress, choice: Choice | None = None
) -> str:
    """Converts `data`, and returns the file, pattern or folder to use in its place.

    The result is in a subfolder of `parent` named after the data's revision, so each revision is
    converted only once.
    """
    given, choice = os.path.expanduser(os.fsdecode(data)), choice or Choice()
    source = (
        _hub_source(given, choice, parent)
        if given.startswith("hf://")
        else _local_source(given, choice)
    )
    folder = Path(parent, _folder_name(source, choice))
    try:
        if not (folder / _SOURCE_FILE).is_file():
            Path(parent).mkdir(parents=True, exist_ok=True)
            with _scratch.folder_in(Path(parent)) as work:
                (work / "whole").mkdir(0o700)
                _write(source, work / "whole", progress)
                (work / "whole").rename(folder)
        with contextlib.suppress(OSError):  # The folder may be another user's, or read-only.
            folder.chmod(0o700)
    except OSError as cause:
        raise error("IO", f"{given} could not be converted: {cause}") from None
    pattern = source.pattern or _source_note_read(folder).get("files", "")
    return str(Path(glob.escape(str(folder)) if "*" in pattern else folder, pattern))


class _Rows:
    """The rows of several tables, which can be read more than once."""

    def __init__(self) -> None:
        self.parts: list[Any] = []

    def __iter__(self) -> Iterator[Record]:
        return itertools.chain.from_iterable(part() for part in self.parts)


def published(data: Any, choice: Choice) -> Any:
    """Loads a dataset from the Hub or from `save_to_disk` for `train`, as one split or by name.

    Other data is returned unchanged. A test split is left out unless it is asked for, as in `init`.
    """
    given = os.path.expanduser(os.fsdecode(data)) if _data.is_path(data) else ""
    has_splits = os.path.isfile(os.path.join(given, "dataset_dict.json"))
    if given.startswith("hf://"):
        try:
            tables, pattern = _hub_source(given, choice).contents()
        except OSError as cause:
            raise error("IO", f"{given} could not be loaded: {cause}") from None
    elif choice.config is not None:
        raise error("USAGE", "config= is for a dataset of the Hub; init also takes it for a folder")
    elif given and (has_splits or os.path.isfile(os.path.join(given, "state.json"))):
        tables, pattern = _local_source(given, choice).contents().tables, "" if has_splits else "*"
    else:
        return data
    copies = [rows for rows in tables.values() if isinstance(rows, Path)]
    mixed = pattern and len({"train" in str(path) for path in tables}) > 1
    if mixed or (copies and len(tables) > 1):
        raise error("USAGE", f"{given}: name one file or the tables of one split, or use init")
    if copies:
        return copies[0]
    splits: dict[str, _Rows] = {}
    for path, rows in tables.items():
        name = "" if pattern else path.parts[0] if has_splits else path.stem
        if name == choice.split or "test" not in name:
            splits.setdefault(name, _Rows()).parts.append(rows)
    return splits.get("", splits)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="gradmill-convert",
        description="Converts a dataset to JSON Lines, and prints where they are.",
    )
    parser.add_argument(
        "data", help="Parquet or Arrow files, their folder, or hf://datasets/ORG/NAME"
    )
    parser.add_argument("folder", help="where the new folder is made")
    parser.add_argument("--config", help="of a dataset of the Hub")
    parser.add_argument(
        "--split", help="of a dataset of the Hub; its other training splits are left"
    )
    parser.add_argument(
        "--format",
        type=int,
        choices=list(_READERS),
        default=_FORMAT,
        help="1 gives the bytes of earlier releases, with their faults, to verify their results",
    )
    parser.add_argument("--json", action="store_true", help="print the path or the error as JSON")
    given = parser.parse_args()
    try:
        interrupt_on_signals()
        choice = Choice(given.config, given.split, given.format)
        path = convert(given.data, given.folder, Progress(None, None, None), choice)
    except Error as failure:
        if given.json:
            print(json.dumps({"status": failure.status, "message": failure.message}))
        sys.exit(1 if given.json else f"gradmill-convert: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
    print(json.dumps({"path": path}) if given.json else path)

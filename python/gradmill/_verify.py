"""Checking results and signed files, without a broker."""

from __future__ import annotations

import filecmp
import itertools
import json
import os
import tempfile
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from . import _convert, _data, _format1
from ._errors import Error
from ._library import Listener, Record, StrPath, options, text
from ._progress import Progress

_RECORD_BYTES_MAX = 16 << 20


def recorded_job(folder: StrPath) -> Record:
    """Reads the job's columns, input sizes and use of rewards from a result's provenance.json.

    An invalid file gives {}, since the library will report it.
    """
    path = Path(folder, "provenance.json")
    try:
        if not path.is_file() or not 0 < path.stat().st_size <= _RECORD_BYTES_MAX:
            return {}
        definition = json.loads(path.read_bytes())["predicate"]["buildDefinition"]
        job = definition["externalParameters"]["job"]
        objective = job.get("objective")
        rewarded = isinstance(objective, dict) and objective.get("name") == "grpo"
        inputs = (each.get("annotations", {}) for each in definition["resolvedDependencies"])
        sizes = [(each.get("role"), each.get("bytes")) for each in inputs]
        return {"columns": job["data"].get("columns"), "rewarded": rewarded, "sizes": sizes}
    except (OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return {}


def _result_folder_find(path: StrPath) -> StrPath:
    """Resolves a result's name to its folder, asking the library if it was pulled from the Hub.

    Errors are ignored here, because the actual check reports them.
    """
    if os.path.exists(path):
        return path
    try:
        found = Progress(False, None, None).call("verify", text(path), options({}))
    except Error:
        return path
    return str(found["folder"])


def _files(role: str, given: Any) -> list[str] | None:
    """Returns the paths of an input's files, or None if it must be converted to rows first."""
    is_list = isinstance(given, (list, tuple))
    if is_list and given and all(isinstance(each, os.PathLike) for each in given):
        return [os.path.expanduser(each) for each in given]
    if role not in ("data", "validation") or (_data.is_path(given) and not _data.is_table(given)):
        return [os.path.expanduser(Path(given))]
    return None


def _candidate_files_write(
    role: str, given: Any, job: Record, scratch: str, watch: Progress
) -> list[str]:
    """Writes rows to a file as `train` would, in the current and in the old conversion format.

    Returns the files whose size matches the recorded one, or else the current format's file.
    """
    today, earlier = itertools.tee(given) if isinstance(given, Iterator) else (given, given)
    ways = (False, True) if _data.is_table(given) else (False,)
    rewarded, paths = job.get("rewarded", False), []
    for rows in (today, *(_format1.rows(role, earlier, converts) for converts in ways)):
        paths.append(os.path.join(tempfile.mkdtemp(dir=scratch), f"{role}.jsonl"))
        with open(paths[-1], "wb") as file:
            read = _data.prompt_rows(role, rows) if rewarded else rows
            _data.write(role, read, file, watch, job.get("columns"), rewarded=rewarded)
        if any(filecmp.cmp(paths[-1], other, shallow=False) for other in paths[:-1]):
            os.remove(paths.pop())
    return [p for p in paths if (role, os.path.getsize(p)) in job.get("sizes", ())] or paths[:1]


def verify(
    path: StrPath,
    *,
    data: Any = None,
    inputs: Mapping[str, Any] | None = None,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
    **settings: Any,
) -> Record:
    """Checks a result, fraud proof, token, benchmark report or folder of receipts.

    A result's files are compared with its provenance.json. `base`, `data` and `inputs`, which has
    the other roles, are checked too, and `replay="all"` trains the job again. The field
    "established" says what that shows. A failed check raises an exception.
    """
    watch = Progress(progress, cancel, on_event)
    job = recorded_job(_result_folder_find(path)) if data is not None or inputs else {}
    choice = _convert.Choice(settings.pop("config", None), settings.pop("split", None))
    splits = _data.splits(_convert.published(data, choice), choice.split)
    given = dict(zip(("data", "validation"), splits)) | dict(inputs or {})
    with tempfile.TemporaryDirectory(prefix="gradmill-") as scratch:
        choices = [
            [[f"{role}={each}" for each in files]]
            if (files := _files(role, value)) is not None
            else [
                [f"{role}={each}"]
                for each in _candidate_files_write(role, value, job, scratch, watch)
            ]
            for role, value in given.items()
            if value is not None
        ]
        *first, last = (
            options({"input": [*itertools.chain(*roles)]} | settings)
            for roles in itertools.product(*choices)
        )
        # Try each candidate. Only the library knows the digests, and it checks them first.
        for chosen in first:
            try:
                return watch.call("verify", text(path), chosen)
            except Error as failure:
                if "with another digest" not in failure.message:
                    raise
        return watch.call("verify", text(path), last)

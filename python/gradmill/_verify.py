"""Checking results and signed files, without a broker."""

from __future__ import annotations

import json
import os
import tempfile
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from . import _data
from ._library import Listener, Record, StrPath, options, text
from ._progress import Progress

_RECORD_BYTES_MAX = 16 << 20


def _recorded_job(folder: StrPath) -> Record:
    """Returns nothing of a record that the library is going to refuse."""
    path = Path(folder, "provenance.json")
    try:
        if not path.is_file() or not 0 < path.stat().st_size <= _RECORD_BYTES_MAX:
            return {}
        job = json.loads(path.read_bytes())["predicate"]["buildDefinition"]["externalParameters"]
        objective = job["job"].get("objective")
        rewarded = isinstance(objective, dict) and objective.get("name") == "grpo"
        return {"columns": job["job"]["data"].get("columns"), "rewarded": rewarded}
    except (OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return {}


def _paths(role: str, given: Any, result: StrPath, scratch: str, watch: Progress) -> list[str]:
    """Rows become the file that `train` has made of them."""
    is_list = isinstance(given, (list, tuple))
    if is_list and given and all(isinstance(each, os.PathLike) for each in given):
        return [os.path.expanduser(each) for each in given]
    if role not in ("data", "validation") or (_data.is_path(given) and not _data.is_parquet(given)):
        return [os.path.expanduser(Path(given))]
    job, path = _recorded_job(result), os.path.join(scratch, f"{role}.jsonl")
    with open(path, "wb") as file:
        rows = _data.prompt_rows(role, given) if job.get("rewarded") else given
        _data.write(role, rows, file, watch, job.get("columns"))
    return [path]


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
    given = dict(zip(("data", "validation"), _data.splits(data))) | dict(inputs or {})
    with tempfile.TemporaryDirectory(prefix="gradmill-") as scratch:
        roles = [
            f"{role}={each}"
            for role, value in given.items()
            if value is not None
            for each in _paths(role, value, path, scratch, watch)
        ]
        return watch.call("verify", text(path), options({"input": roles} | settings))

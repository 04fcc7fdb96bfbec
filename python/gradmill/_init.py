"""Writes a job file that suits a model, a dataset and the devices."""

from __future__ import annotations

import json
import os
import threading
from pathlib import Path
from typing import Any

from . import _data, _job
from ._convert import Choice, convert
from ._errors import Error, error
from ._library import Listener, Record, StrPath, options, text
from ._market import Broker
from ._progress import Progress

_OPTIONS = ("ssh", *_job.DEVICE_OPTIONS)


def init(
    base: StrPath,
    data: Any,
    *,
    out: StrPath = "job.json",
    broker: Broker | None = None,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
    **settings: Any,
) -> Record:
    """Writes the job file `out` for this machine, for `broker`, or for the hosts of `ssh`.

    `data` and `settings` are as for `train`, but `data` may be any folder, of which `config` and
    `split` choose a part. Rows and converted tables are saved beside the job file. The result has
    its `path`, the reasons for its `choices`, and the estimated `seconds`. No file is overwritten.
    """
    path, watch = Path(out).expanduser(), Progress(progress, cancel, on_event)
    # The placeholder keeps JobFile from loading a table's file as rows.
    given = {"base": base, "data": "a path" if _data.is_path(data) else data}
    part = {n: settings.pop(n, None) for n in ("config", "split") if _data.is_path(data)}
    job = _job.JobFile(None, {**settings, **given}, _OPTIONS, watch)
    fields = job.changed_fields()
    written: list[Path] = []
    try:
        for what, rows in job.rows.items():
            file = path.with_name(f"{path.stem}.{what}.jsonl")
            if os.path.lexists(file):
                raise error("EXISTS", f"{file} exists already; out= names another job file")
            with file.open("xb") as stream:
                written.append(file)
                _data.write(
                    what, rows, stream, watch, fields.get("data.columns"), rewarded=job.rewarded
                )
            fields[_job.FIELDS[what]] = file.name
        source = written[0] if "data" in job.rows else _data.splits(data, settings.get("split"))[0]
        del fields["model.base"], fields["data.path"]
        chosen = part | {name: settings.get(name) for name in _OPTIONS}
        chosen |= {"out": path, "set": [f"{k}={_set_option_text(k, v)}" for k, v in fields.items()]}
        return _init_call(base, source, path.parent, broker, chosen, watch)
    except BaseException:
        for file in written:
            file.unlink()
        raise


def _init_call(
    base: StrPath,
    data: StrPath,
    folder: Path,
    broker: Broker | None,
    chosen: Record,
    watch: Progress,
) -> Record:
    """Calls the library's init, first converting the data or downloading the base if it must."""
    handle = None if broker is None else broker._handle
    remedies = ["needs_conversion", "not_pulled"]
    while True:
        named = (text(os.path.expanduser(base)), text(os.path.expanduser(data)))
        try:
            return watch.call("init", handle, *named, options(chosen))
        except Error as failure:
            result = failure.result
            remedy = next((name for name in remedies if result.get(name)), None)
            if remedy is None:
                raise
        remedies.remove(remedy)
        if remedy == "not_pulled":
            watch.call("pull", text(result["base"]), options({}))
        else:
            data = convert(data, folder, watch, Choice(chosen.get("config"), chosen.get("split")))


def _set_option_text(field: str, value: Any) -> str:
    """Formats a value for the option "set", which takes "name" verbatim and the rest as JSON."""
    return str(value) if field == "name" else json.dumps(value)

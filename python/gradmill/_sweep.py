"""Hyperparameter sweeps: passes the grid of values to the C library, and wraps its result."""

from __future__ import annotations

import dataclasses
import threading
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from . import _batch, _reward, _tools
from ._errors import Error, error
from ._job import FIELDS, JobFile, value_text
from ._library import Listener, Record, StrPath, logger
from ._local import TRAIN_OPTIONS, Run
from ._progress import Progress


@dataclasses.dataclass(frozen=True)
class Sweep:
    """The result of a sweep in the folder `out`. Printing it shows a table of its jobs.

    `runs` has the trained models by name, the best first, and `jobs` has a record for every job.
    `best` is None unless all models were validated on the same data.
    """

    out: Path
    runs: dict[str, Run]
    best: Run | None
    jobs: list[Record] = dataclasses.field(repr=False)
    page: Path
    text: str = dataclasses.field(repr=False)

    def __str__(self) -> str:
        return self.text


def axes(sweep: Mapping[str, Iterable[Any]]) -> list[str]:
    """Formats a sweep's grid as the library's options. Keys are keywords or job file fields."""
    expected = 'sweep: expected a dict of lists, such as {"lr": [1e-4, 3e-4]}'
    if not isinstance(sweep, Mapping) or not sweep:
        raise error("USAGE", expected)
    texts = []
    for name, values in sweep.items():
        is_list = isinstance(values, Iterable) and not isinstance(values, (str, bytes, Mapping))
        if not isinstance(name, str) or not is_list:
            raise error("USAGE", expected)
        field = FIELDS.get(name, name)
        texts.append(f"{field}={','.join(value_text(field, value) for value in values)}")
    return texts


def is_partial(failure: Error) -> bool:
    """Returns whether a failed sweep still has finished jobs, and no untrusted result."""
    states = [job["state"] for job in failure.result.get("jobs", [])]
    return "done" in states and failure.status != "UNTRUSTED"


def read(folder: Path, result: Record) -> Sweep:
    jobs = result["jobs"]
    trained = [job for job in jobs if job["state"] == "done" and "params" in job]
    runs = {
        job["name"]: Run(folder / job["name"], job["params"], job["step"], None, [], job)
        for job in trained
    }
    comparable = {job["validation_set"] for job in jobs} - {None} == {1}
    best = runs.get(jobs[0]["name"]) if comparable else None
    return Sweep(folder, runs, best, jobs, Path(result["page"]), result["text"])


def sweep(
    job: StrPath | None = None,
    *,
    sweep: Mapping[str, Iterable[Any]],
    out: StrPath,
    reward: _reward.Reward | None = None,
    tools: Sequence[_tools.Tool] | None = None,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
    **settings: Any,
) -> Sweep:
    """Trains a job for each combination of values, such as `sweep={"lr": [1e-4, 3e-4]}`.

    The other arguments are those of `train`, and each job gets a subfolder of `out`. A failed job
    is only logged, unless all fail. After an interruption, repeat the same call to continue.
    """
    folder = Path(out).expanduser().absolute()
    grid = axes(sweep)
    batch = _batch.Batch(settings, cancel)
    watch = Progress(progress, batch.cancel, on_event)
    job_file = JobFile(job, {**settings, "tools": tools}, TRAIN_OPTIONS, watch, folder)
    if reward is not None and not job_file.rewarded:
        raise error("USAGE", 'reward= needs objective="grpo"')
    watch.scorer = None if reward is None else _reward.Scorer(reward, "the same call")
    watch.tools = _tools.runner(tools)
    try:
        with batch.signals_taken():
            job_file.write(folder, continues=(folder / "sweep.json").is_file())
            result = job_file.call("train", out=folder, sweep=grid)
    except Error as failure:
        if not is_partial(failure):
            raise
        logger.warning("%s", failure.message)
        result = failure.result
    finally:
        job_file.files.keep()
    return read(folder, result)

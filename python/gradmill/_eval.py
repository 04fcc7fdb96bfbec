"""Compares a trained model with its base."""

from __future__ import annotations

import os
import tempfile
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from . import _data, _job, _reward, _tools
from ._convert import Choice, convert, decimals
from ._errors import Error, error
from ._library import Listener, Record, StrPath, logger, options, text
from ._local import Run, _sampling_check, _settings_to_json
from ._progress import Progress
from ._verify import recorded_job

_SPLITS = ("test", *_data._VALIDATION_SPLITS)


def evaluate(
    model: StrPath | Run,
    data: Any,
    *,
    reward: _reward.Reward | None = None,
    tools: Sequence[_tools.Tool] | None = None,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
    **settings: Any,
) -> Record:
    """Compares a model with the one that its job began with, as `gradmill eval` does.

    `data` is a path, a folder of splits, hf://datasets/ORG/NAME, or rows as `train` takes them;
    `config`, `split` and `sample` select a part of it. `against` names another baseline.
    `match=True` counts the greedy answers that equal the record's own answer. `reward` scores the
    answers as in GRPO, with the job's weights or `reward_weights`. Both models may call `tools`, as
    in `train`. The result has the "metrics" with their intervals, a "verdict" and its "summary".
    """
    _sampling_check(settings, ("match", "ignore_case", "ignore_punctuation", "chat", "overwrite"))
    columns = settings.get("columns")
    settings["tools"] = None if tools is None else _tools.schemas(tools) or None
    _settings_to_json(settings, ("columns", "chat_template_kwargs", "tools", "reward_weights"))
    for path in ("out", "base", "against", "training_data"):
        if settings.get(path) is not None:
            settings[path] = os.path.expanduser(settings[path])
    watch = Progress(progress, cancel, on_event)
    watch.scorer = None if reward is None else _reward.Scorer(reward)
    watch.tools = _tools.runner(tools)
    choice = Choice(settings.get("config"), settings.get("split"))
    if not _data.is_path(data):
        data = _evaluation_split(data, settings.pop("split", None))
    name, chosen = text(os.path.expanduser(model)), options(settings)
    columns = recorded_job(os.path.expanduser(model)).get("columns") if columns is None else columns

    def of_files(path: StrPath) -> Record:
        if isinstance(watch.scorer, _reward.Scorer):
            watch.scorer.decimals = decimals([path], columns)
        return watch.call("eval", name, text(path), chosen)

    if _data.is_path(data):
        try:
            return of_files(os.path.expanduser(data))
        except Error as failure:
            if not failure.result.get("needs_conversion"):
                raise
        return of_files(convert(data, ".", watch, choice))
    with tempfile.TemporaryDirectory(prefix="gradmill-") as folder:
        rows = Path(folder, "rows.jsonl")
        with rows.open("wb") as file:
            _data.write("data", data, file, watch, columns, rewarded=reward is not None)
        return watch.call(
            "eval",
            name,
            text(rows),
            chosen,
            reword=lambda message: _job.in_rows(message, rows, "data"),
        )


def _evaluation_split(data: Any, named: str | None) -> Any:
    """Picks the split of a DatasetDict to evaluate, as `gradmill eval` does for a folder."""
    if named is not None or not isinstance(data, Mapping):
        return _data.splits(data, named)[0]
    name = next((name for name in _SPLITS if name in data), None)
    if name is None:
        raise error(
            "USAGE",
            f'data: a dict needs a split "test" or "validation", but has {list(data)[:8]}; '
            "name one as split=, or pass one split or a list of rows",
        )
    logger.info("evaluating the %s split", name)
    return data[name]

"""Builds a job file from keyword arguments. The C library validates it and supplies defaults."""

from __future__ import annotations

import difflib
import glob
import json
import numbers
import os
import re
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from . import _convert, _data, _folder, _format1, _library, _reward, _terms, _tools
from ._errors import Error, error
from ._library import Record, StrPath, options, text
from ._progress import Progress

# Maps each object of the job file to the keywords that set its fields of the same name. An object
# is listed before its own fields, so that it is set first.
_KEYWORDS = {
    "": "version allow name adapter objective chat_template precision profile f32_forward verify",
    "model.": "base quantize",
    "data.": "validation columns packing join chat system chat_template_kwargs sample sample_seed",
    "train.": "steps epochs batch seq shards seed clip_norm dropout eval_every eval_batches "
    "save_every early_stopping optimizer schedule diloco",
    "train.diloco.": "replicas inner_steps",
    "train.optimizer.": "lr groups",
    "objective.": "reward_weights mask_truncated tools tool_turns result_bytes",
}
FIELDS = {name: at + name for at, names in _KEYWORDS.items() for name in names.split()}
FIELDS["data"] = "data.path"
DEVICE_OPTIONS = (
    *("device", "backend", "threads", "level"),
    *("memory", "host_memory", "reserve_memory"),
)

_GLOBS = ("data.path", "data.validation")
_PATHS = (
    *("chat_template", "model.config", "model.weights", "adapter.from"),
    *("data.x", "data.y", "data.validation_x", "data.validation_y", "objective.record"),
)
_REPLACES = {
    "train.steps": "train.epochs",
    "train.epochs": "train.steps",
    "precision": "profile",
    "profile": "precision",
}
# In these fields null is a meaningful value, so None is not dropped.
_WITH_NULLS = ("data.columns", "data.chat_template_kwargs", "model.config", "objective.tools")
_JOB_FILE_MAX_BYTES = 1 << 20
LATEST_VERSION = 4


def _field_get(job: Record, field: str) -> Any:
    value: Any = job
    for name in field.split("."):
        value = value.get(name) if isinstance(value, dict) else None
    return value


def _field_set(job: Record, field: str, value: Any) -> None:
    """Sets a dotted field of the job, or removes it if the value is None.

    Under "model.config" None is stored, since it removes that field from the base model's config.
    """
    *parents, last = field.split(".")
    removes = value is None and not field.startswith("model.config.")
    if removes and _field_get(job, field) is None:
        return
    for name in parents:
        if name == "objective" and isinstance(job.get(name), str):
            job[name] = {"name": job[name]}
        job = job.setdefault(name, {})
        if not isinstance(job, dict):
            raise error("USAGE", f'{field}: "{name}" is not an object')
    if removes:
        del job[last]
    else:
        job[last] = value


def _glob_escaped(path: Path) -> Path:
    """Escapes a path so that the library's glob matching takes it literally."""
    return Path(re.sub(r"([*?\[\\])", r"\\\1", str(path)))


def _path_made_absolute(field: str, value: Any, folder: Path) -> Any:
    if field in _GLOBS and isinstance(value, list):
        return [_path_made_absolute(field, item, folder) for item in value]
    if not isinstance(value, str):
        return value
    path = folder / os.path.expanduser(value)
    if field == "model.base" and not (path.is_dir() or value.startswith((".", "/", "~"))):
        return value  # This is a model's name on the Hub, not a path.
    if path.name == value and not path.exists():
        path = _folder.find(folder, value)
    if field in _GLOBS:
        path = (
            _glob_escaped(path)
            if path.exists()
            else _glob_escaped(folder) / os.path.expanduser(value)
        )
    return str(path)


def _paths_make_absolute(job: Record, folder: Path) -> None:
    """Makes the paths that are relative to `folder` absolute."""
    for field in (*_GLOBS, *_PATHS, "model.base"):
        if (value := _field_get(job, field)) is not None:
            _field_set(job, field, _path_made_absolute(field, value, folder))


def _dict_without_duplicates(pairs: list[tuple[str, Any]]) -> Record:
    names = [name for name, _ in pairs]
    if len(set(names)) < len(names):
        raise ValueError(f'the field "{max(names, key=names.count)}" is given twice')
    return dict(pairs)


def _read(path: Path) -> Record:
    try:
        with path.open("rb") as file:
            content = file.read(_JOB_FILE_MAX_BYTES + 1)
        if len(content) > _JOB_FILE_MAX_BYTES:
            raise error("LIMIT", f"{path}: a job file may have up to 1 MiB")
        job = json.loads(content, object_pairs_hook=_dict_without_duplicates)
    except FileNotFoundError:
        raise error("NOT_FOUND", f"{path}: no such job file") from None
    except (ValueError, RecursionError) as cause:
        raise error("INVALID", f"{path}: not a job file: {cause}") from None
    if not isinstance(job, dict):
        raise error("INVALID", f"{path}: a job file is a JSON object")
    _paths_make_absolute(job, path.absolute().parent)
    return job


def _setting_to_json(field: str, value: Any) -> Any:
    # NaN is rejected here. It would become None, as in data, and silently select the default.
    if isinstance(value, Mapping):
        return {k: _setting_to_json(f"{field}.{k}", v) for k, v in value.items() if v is not None}
    try:
        result = _data.plain(value)
    except TypeError as cause:
        advice = '; give a dict such as {"rank": 16, "alpha": 32}' if field == "adapter" else ""
        raise error("USAGE", f"{field}: {cause}{advice}") from None
    if result is None and value is not None:
        raise error("USAGE", f"{field}: {value} is not a valid value")
    return result


def _field_value_to_json(field: str, value: Any) -> Any:
    return _data.plain(value) if field.startswith(_WITH_NULLS) else _setting_to_json(field, value)


def value_text(field: str, value: Any) -> str:
    """A field's value as the options "set" and "sweep" take it, with its paths made absolute."""
    job: Record = {}
    _field_set(job, field, _field_value_to_json(field, value))
    _paths_make_absolute(job, Path.cwd())
    return json.dumps(_field_get(job, field), ensure_ascii=False)


def _unknown_keyword_hint(keyword: str, known: Sequence[str], objective: object) -> str:
    """Suggests a correction for an unknown keyword.

    The C library is asked first, since it knows the names that transformers, TRL and PEFT use for
    our fields.
    """
    with tempfile.NamedTemporaryFile("w", suffix=".json") as job:
        # "model" and "bf16" mean something else at the top of a job file, so ask about synonyms.
        name = {"model": "model_name", "bf16": "fp16"}.get(keyword, keyword)
        json.dump({name: 0, "objective": str(objective)}, job)
        job.flush()
        try:
            _library.call("train", text(job.name), options({"dry_run": True}))
        except Error as failure:
            found = re.search(
                r'unknown field(; .*|, did you mean "\w+(\.|" at).*)', failure.message
            )
            if found:
                return _terms.fields(found[1], FIELDS)
    close = difflib.get_close_matches(keyword, known, 1, 0.75)
    return f', did you mean "{close[0]}"?' if close else ""


def in_rows(message: str, path: Path, what: str) -> str:
    place = rf"{re.escape(str(path))}(?::(\d+)(?::\d+)?)?"
    return re.sub(place, lambda at: f"{what}, row {int(at[1]) - 1}" if at[1] else what, message)


class JobFile:
    """A job built from a file and keywords, with its in-memory rows and its command's options.

    `continued` is the output folder, if the call goes on with a run that has begun there.
    """

    def __init__(
        self,
        path: StrPath | None,
        keywords: Record,
        verb_options: Sequence[str],
        progress: Progress,
        continued: Path | None = None,
    ) -> None:
        if path is not None and not _data.is_path(path):
            raise error("USAGE", f"job: expected a job file's path, not {type(path).__name__}")
        if path is not None and Path(path, "graph.json").is_file():
            path = Path(path, "job.json")  # This is the folder of an exported model.
        self._options = {k: v for k, v in keywords.items() if k in verb_options}
        self._progress = progress
        begun = None if continued is None else _folder.begun_job(continued)
        # This is None if the run's record states no version, which the library then supplies.
        self._default_version = LATEST_VERSION if begun is None else begun.get("version")
        self.rows: Record = {}
        self._row_files: dict[str, Path] = {}
        self._job = _read(Path(path)) if path is not None else {}
        known = [*FIELDS, "set", *verb_options, *(["split"] if "data" in keywords else [])]
        if _data.is_path(data := keywords.get("data")) and str(data).startswith("hf://"):
            known.append("config")
        for keyword in keywords.keys() - known:
            hint = _unknown_keyword_hint(keyword, known, self._objective(keywords))
            raise error("USAGE", f'unknown keyword "{keyword}"{hint}')
        changes = self._changes({k: v for k, v in keywords.items() if v is not None})
        self._source = Path(path) if path is not None and not (changes or self.rows) else None
        self.of_keywords = path is None
        self._apply(changes)
        self._changed = list(changes)
        if path is None:
            self._complete()
        if self.rows and _field_get(self._job, "data.kind") not in (None, "text"):
            raise error("USAGE", 'rows need "data.kind": "text"; other kinds take a path')
        objectives = (self._job.get("objective"), _field_get(self._job, "objective.name"))
        self.rewarded = "grpo" in objectives
        if "objective.tools" in changes and not self.rewarded:
            advice = 'supervised records list their tools in a column "tools"'
            raise error("USAGE", f'tools= needs objective="grpo"; {advice}')
        self.samples = self.rewarded or "generate" in objectives
        self.path = Path()
        self.files = _folder.Files(Path())

    def _objective(self, given: Record) -> object:
        objective = given.get("objective") or self._job.get("objective")
        return objective.get("name") if isinstance(objective, Mapping) else objective

    def _split_take(self, given: Record, validation: Any) -> None:
        name = self._objective(given)
        version = given.get("version", self._job.get("version", self._default_version))
        if name == "grpo" and version in (1, None):
            _library.logger.warning(
                "the data's held-out split is not used; pass it as validation=, or set version=3"
            )
        elif name != "generate":
            given["validation"] = validation

    def _changes(self, given: Record) -> Record:
        if "data" in given:
            choice = _convert.Choice(given.get("config"), given.get("split"))
            data = _convert.published(given["data"], choice)
            given["data"], validation = _data.splits(data, choice.split)
            if validation is not None and "validation" not in given:
                self._split_take(given, validation)
        for what in ("data", "validation"):
            value = given.get(what)
            is_share = what == "validation" and isinstance(value, (numbers.Real, Mapping))
            is_file = _data.is_path(value) and not _data.is_table(value)
            if value is not None and not is_share and not is_file:
                self.rows[what] = given.pop(what)
        if "tools" in given:
            given["tools"] = _tools.schemas(given["tools"])
        changes = {field: given[name] for name, field in FIELDS.items() if name in given}
        if not isinstance(given.get("set", {}), Mapping):
            raise error("USAGE", 'set: expected a dict such as {"train.seed": 2}')
        changes.update(given.get("set", {}))
        return {field: _field_value_to_json(field, value) for field, value in changes.items()}

    def _apply(self, changes: Record) -> None:
        # The precision "int8" could mean the older profile, and so leaves int8/2 alone.
        if changes.get("precision") == "int8" and self._job.get("profile") == "int8/2":
            changes = {"profile": "int8/2", **changes, "precision": None}
        for field, value in changes.items():
            if value is not None and field in _REPLACES and _REPLACES[field] not in changes:
                _field_set(self._job, _REPLACES[field], None)
            if field in ("precision", "profile") and value not in (None, "int8", "int8/2"):
                _field_set(self._job, "f32_forward", None)
        fresh: Record = {}
        for field, value in changes.items():
            _field_set(fresh, field, value)
        _paths_make_absolute(fresh, Path.cwd())
        for field in changes:
            _field_set(self._job, field, _field_get(fresh, field))

    def changed_fields(self) -> Record:
        """Returns the job fields that the keywords have set, with their paths made absolute."""
        return {field: _field_get(self._job, field) for field in self._changed}

    def _complete(self) -> None:
        if "model" not in self._job:
            raise error("USAGE", "give a job file, or base= and data=")
        if "data" not in self._job and "data" not in self.rows:
            raise error("USAGE", "data= is missing")
        base = Path(str(_field_get(self._job, "model.base") or "")).name
        name = re.sub(r"[^A-Za-z0-9._-]+", "-", base).lstrip(".-")[:64] or "job"
        self._job = {"name": name, **self._job}

    def _rows_write(self, what: str, rows: Any) -> Path:
        columns = _field_get(self._job, "data.columns")
        with self.files.new(f"{what}.jsonl") as file:
            given = _data.prompt_rows(what, rows) if self.samples else rows
            _data.write(what, given, file, self._progress, columns, rewarded=self.rewarded)
        return self.files.used[-1]

    def _rows_file(self, what: str, rows: Any, continues: bool) -> Path:
        """Writes the rows to a file.

        A resumed run that began with the old conversion format keeps its rows in that format.
        """
        today = self._rows_write(what, rows)
        if not continues or not self.files.is_new(today) or isinstance(rows, Iterator):
            return today
        earlier = self._rows_write(what, _format1.rows(what, rows, converts=False))
        kept, other = (today, earlier) if self.files.is_new(earlier) else (earlier, today)
        self.files.drop(other)
        return kept

    def write(self, folder: Path, overwrite: bool = False, continues: bool = False) -> None:
        """Writes the job into the folder of its run, where its version stays on record."""
        repeats = _field_get(self._job, "objective.record") is not None  # That has a version too.
        if "version" not in self._job and self._default_version is not None and not repeats:
            self._job = {"version": self._default_version, **self._job}
        self.files = _folder.Files(folder)
        self._files_write(folder, overwrite, continues)

    def _files_write(self, folder: Path, overwrite: bool = False, continues: bool = False) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        if self._source is not None and self._source.resolve().parent == folder.resolve():
            self.path = self._source
            return
        if overwrite:
            self.files.set_aside(self._inputs())
        for what, rows in self.rows.items():
            self._row_files[what] = self._rows_file(what, rows, continues)
            _field_set(self._job, FIELDS[what], self._row_files[what].name)
        with self.files.new("job.json") as file:
            file.write(text(json.dumps(self._job, indent=2, ensure_ascii=False) + "\n"))
        self.path = self.files.used[-1]

    def _inputs(self) -> list[Path]:
        """The files that the job reads, apart from its rows."""
        given = (
            _field_get(self._job, FIELDS[w]) for w in ("data", "validation") if w not in self.rows
        )
        patterns = (p for each in given for p in (each if isinstance(each, list) else [each]))
        found = [] if self._source is None else [self._source]
        for pattern in (p for p in patterns if isinstance(p, str)):
            pattern = re.sub(r"\\(.)", lambda escaped: glob.escape(escaped[1]), pattern)
            found += map(Path, glob.glob(pattern, recursive=True))
        return found

    def decimals(self) -> set[str]:
        return _convert.decimals(self._inputs(), _field_get(self._job, "data.columns"))

    def _reworded(self, message: str) -> str:
        """Rewords an error in terms of rows and keywords, since the user never saw our files."""
        for what, path in self._row_files.items():
            message = in_rows(message, path, what)
            renamed = rf'{FIELDS[what]} was "{what}[-\d]*\.jsonl" and is "{re.escape(path.name)}"'
            message = re.sub(renamed, f"the rows of {what}= have changed", message)
        if self._source is None:
            message = re.sub(rf"{re.escape(str(self.path))}(:\d+)*: ", "", message)
        return _terms.fields(message, FIELDS) if self.of_keywords else message

    def call(self, function: str, *handle: object, **more: object) -> Record:
        """Calls a library function on the job, downloading the base model if it is missing."""
        arguments = (*handle, text(self._source or self.path), options({**self._options, **more}))
        base = _field_get(self._job, "model.base")
        if isinstance(scorer := self._progress.scorer, _reward.Scorer):
            scorer.decimals = self.decimals()
        try:
            return self._progress.call(function, *arguments, reword=self._reworded)
        except Error as failure:
            folder = (self._source or self.path).parent
            if not failure.result.get("not_pulled") or base is None or (folder / base).is_dir():
                raise
        self._progress.call("pull", text(base), options({}))
        return self._progress.call(function, *arguments, reword=self._reworded)

    def call_once(self, function: str, *handle: object, **more: object) -> Record:
        """Writes the job to a temporary folder, for a call that has no output folder."""
        with tempfile.TemporaryDirectory(prefix="gradmill-") as folder:
            self.files = _folder.Files(Path(folder), temporary=True)
            self._files_write(Path(folder))
            return self.call(function, *handle, **more)

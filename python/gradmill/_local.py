"""The functions that run on this machine: training, generation, merging and benchmarks."""

from __future__ import annotations

import dataclasses
import json
import tempfile
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

from . import _batch, _data, _export, _folder, _gguf, _job, _reward, _tables, _tools
from ._errors import error
from ._library import Handle, Listener, Record, StrPath, call, logger, options, text
from ._progress import Callback, Progress

TRAIN_OPTIONS = (
    *("keep_checkpoints", "merge", "half", "overwrite", "profile_out", "ssh", "vouch"),
    "forget_options",
    *_batch.OPTIONS,
    *_job.DEVICE_OPTIONS,
)

_PROMPT_FIELDS = (
    *("prompt", "messages", "input_ids", "text"),
    *("system", "tools", "functions", "chat_template_kwargs"),
)
_MEDIA_FIELDS = ("images", "image", "videos", "video", "audios", "audio")

# Hints for users who pass transformers' names for the generation options.
_SAMPLING_HINTS = {
    "do_sample": "temperature=0 is greedy",
    "max_new_tokens": 'did you mean "tokens"?',
    "max_tokens": 'did you mean "tokens"?',
    "num_return_sequences": "gradmill.generate takes answers=N",
    "enable_thinking": 'chat takes chat_template_kwargs={"enable_thinking": ...}',
}

_Self = TypeVar("_Self", bound="Closing")


class Closing:
    _handle: Handle

    def close(self) -> None:
        """Frees this object as soon as the calls that are using it have returned."""
        self._handle.close()

    def __enter__(self: _Self) -> _Self:  # noqa: PYI019 - Self needs Python 3.11
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


@dataclasses.dataclass(frozen=True)
class Run:
    """A trained model in the folder `out`. `params` is the hash of its weights."""

    out: Path
    params: str
    step: int
    job_file: Path | None
    history: list[Record] = dataclasses.field(repr=False)
    result: Record = dataclasses.field(repr=False)

    def __fspath__(self) -> str:
        return str(self.out)

    def load_into(self, model: Any, *, strict: bool = True) -> None:
        """Copies the trained weights into the PyTorch model that was exported, or one like it."""
        _export.load_into(self.out, model, strict=strict)


def train(
    job: StrPath | None = None,
    *,
    out: StrPath,
    resume: bool = False,
    reward: _reward.Reward | None = None,
    tools: Sequence[_tools.Tool] | None = None,
    callback: Callback | None = None,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
    **settings: Any,
) -> Run:
    """Trains on this machine, into the folder `out`.

    The job is a job file, or settings such as base, data, validation, adapter, objective, epochs,
    batch, seq and lr, or both. `data` is a path, rows, a pandas frame or a Hugging Face dataset.
    `callback` gets the metrics of every step and evaluation. Ctrl-C leaves a checkpoint, from which
    `resume=True` continues. `overwrite=True` replaces an earlier result.

    With `objective="grpo"`, `data` holds prompts, and `reward(prompts, completions, **columns)`
    returns a number for each answer, as in TRL. The model may call `tools`, which are functions
    with type hints and a docstring, over several turns.

    `ssh` names a host, or a list of hosts, that train instead of this machine. Reward functions
    still run here, and after an interruption the same call goes on. Two hosts compute every step,
    unless `vouch=True` says that you trust them, so a single host needs that.

    With `for_`, `until` or `grace`, the run saves its state in time, or on SIGTERM or SIGUSR1, and
    raises an `Error` whose status is "PREEMPTED". The same call then continues it.
    """
    folder = Path(out).expanduser().absolute()
    if _data.is_path(resume):
        raise error(
            "USAGE",
            "resume: expected True, not a path. A run continues from the state in its own folder "
            f'`out`; to start a new one from {resume}, name that as adapter={{"from": ...}}, '
            "or as base= if it is a whole model",
        )
    if settings.get("ssh") is not None and not settings["ssh"]:
        raise error("USAGE", "ssh: name at least one host")
    stopped = _stopped_run_read(folder) if resume else {}
    kept = {} if settings.get("forget_options") else stopped.get("options", {})
    given = {name: value for name, value in settings.items() if value is not None}
    settings = {**settings, **kept, **given}
    if stopped:  # Its options are merged here, where `half=False` can override one.
        settings["forget_options"] = True
    of_keywords = job is None
    if resume and job is None and not settings.keys() & {"base", "data", "set"}:
        last = folder / Path(stopped.get("job_file", "")).name
        job = last if last.is_file() else _folder.latest_job(folder)
    batch = _batch.Batch(settings, cancel)
    watch = Progress(progress, batch.cancel, on_event, callback)
    changed = None if resume and _has_tools(job, tools) else tools
    remedy = ["the same call"] if settings.get("ssh") or batch.limited else []
    overwrite = bool(settings.get("overwrite"))
    continued = folder if (resume or remedy) and not overwrite else None
    job_file = _job.JobFile(job, {**settings, "tools": changed}, TRAIN_OPTIONS, watch, continued)
    job_file.of_keywords = of_keywords
    if reward is not None and not job_file.rewarded:
        raise error("USAGE", 'reward= needs objective="grpo"')
    watch.scorer = None if reward is None else _reward.Scorer(reward, *remedy)
    watch.tools = _tools.runner(tools)
    saved_before = _has_state(folder)
    try:
        with batch.signals_taken():
            job_file.write(folder, overwrite, continues=saved_before and continued is not None)
            result = job_file.call("train", out=folder, resume=bool(resume))
    except BaseException:
        started = watch.history or (_has_state(folder) and not saved_before)
        (job_file.files.keep if started else job_file.files.discard)()
        raise
    job_file.files.keep()
    if settings.get("overwrite") and job_file.files.used and (others := job_file.files.others()):
        message = "this run's job is %s; %s also has %s, which may be yours or an earlier run's"
        logger.warning(message, job_file.path.name, folder, ", ".join(p.name for p in others))
    return Run(folder, result["params"], result["step"], job_file.path, watch.history, result)


def _has_tools(job: StrPath | None, tools: Sequence[_tools.Tool] | None) -> bool:
    """Returns whether the job file already describes these tools, and so needs no changed copy."""
    if job is None or tools is None:
        return False
    described = _tools.schemas(tools)
    try:
        stored = json.loads(Path(job).expanduser().read_bytes())["objective"]["tools"]
        return json.dumps(stored) == json.dumps(described)
    except (OSError, ValueError, LookupError, TypeError):
        return False


def _has_state(folder: Path) -> bool:
    pool = _folder.find(folder, "pool/state.db")
    return (folder / "state/checkpoint.cbor").is_file() or pool.is_file()


def _stopped_run_read(folder: Path) -> Record:
    """Returns the library's record of the interrupted run in `folder`, or {} if there is none."""
    try:
        return dict(json.loads((folder / "state/run.json").read_bytes()))
    except (OSError, ValueError):
        return {}


def merge(
    adapter: StrPath,
    *,
    out: StrPath | None = None,
    base: StrPath | None = None,
    half: bool = False,
    gguf: bool = False,
    gguf_type: str | None = None,
    overwrite: bool = False,
) -> Record:
    """Merges a LoRA adapter, a folder or a `Run`, into its base, and writes that model to `out`.

    `gguf=True` adds model.gguf for Ollama and llama.cpp, in the `gguf_type` "f32", "f16", "bf16"
    or "q8_0". A whole model gets that file in its own folder, and needs no `out`.
    """
    source = Path(adapter).expanduser()
    folder = None if out is None else Path(out).expanduser()
    chosen = {"out": folder, "base": base, "half": half, "overwrite": overwrite}
    result = call("merge", text(source), options(chosen | {"gguf": gguf, "gguf_type": gguf_type}))
    if gguf:
        _gguf.write((folder or source) / result["gguf"], result["gguf_type"])
    return result


def dry_run(
    job: StrPath | None = None,
    *,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
    **settings: Any,
) -> Record:
    """Checks a job and its data, and returns the steps, tokens and memory that `train` needs."""
    reward = settings.pop("reward", None)
    watch = Progress(progress, cancel, on_event)
    job_file = _job.JobFile(job, settings, TRAIN_OPTIONS, watch)
    scorer = _reward.Scorer(reward) if reward is not None and job_file.rewarded else None
    watch.scorer = scorer
    report = job_file.call_once("train", dry_run=True)
    if scorer is not None:
        scorer.check(report["columns"])
        scorer.warn_of_gaps(report)
    return report


def generate(
    model: StrPath | Run,
    prompts: Any,
    *,
    out: StrPath | None = None,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
    **settings: Any,
) -> list[Record]:
    """Answers many prompts at once, and returns the answers with their log-probabilities.

    `prompts` is a path, or rows as `train` takes them; a row may also be a string or a list of
    messages. With `out`, the answers go to that file too, and `resume=True` continues it.
    """
    _sampling_check(settings, ("chat", "resume", "overwrite"))
    _settings_to_json(settings, ("columns", "tools", "chat_template_kwargs"))
    settings.setdefault("job_version", settings.pop("version", None))
    watch = Progress(progress, cancel, on_event)
    with tempfile.TemporaryDirectory(prefix="gradmill-") as folder:
        rows = Path(folder, "prompts.jsonl")
        answers = Path(out).expanduser() if out is not None else Path(folder, "answers.jsonl")
        if _data.is_path(prompts) and not _data.is_table(prompts):
            settings["prompts"] = Path(prompts).expanduser()
        else:
            settings["prompts"] = rows
            with rows.open("wb") as file:
                given = map(_json_columns_only, _data.prompt_rows("prompts", prompts))
                _data.write("prompts", given, file, watch)
        watch.call(
            "generate",
            text(model),
            options({**settings, "out": answers}),
            reword=lambda message: _job.in_rows(message, rows, "prompts"),
        )
        with answers.open("rb") as lines:
            return [json.loads(line) for line in lines]


def _json_columns_only(row: Any) -> Any:
    """Drops the extra columns that JSON cannot hold.

    A media column becomes a placeholder instead, so that the library can still notice it.
    """
    if not isinstance(row, Mapping) or isinstance(row, _tables.Row):
        return row
    marks = {name: "?" for name in _MEDIA_FIELDS if name in row}
    return marks | {k: v for k, v in row.items() if k in _PROMPT_FIELDS or _data.is_plain(v)}


def _settings_to_json(settings: Record, names: Sequence[str]) -> None:
    tools = settings.get("tools")
    if isinstance(tools, (list, tuple)) and any(map(callable, tools)):
        advice = "pass gradmill.tool_schema(f) to show one to the model"
        raise error("USAGE", f"tools: only train and evaluate call functions; {advice}")
    for name in names:
        if not isinstance(settings.get(name), (str, type(None))):
            settings[name] = _json(name, settings[name])


def _sampling_check(settings: Record, switches: Sequence[str]) -> None:
    for name, value in settings.items():
        # The library rejects unknown names, but never sees one that is False, so check here.
        if name in _SAMPLING_HINTS or (value is False and name not in switches):
            hint = _SAMPLING_HINTS.get(name, "there is no such switch")
            raise error("USAGE", f'unknown keyword "{name}"; {hint}')


def pull(
    model: str,
    *,
    revision: str | None = None,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
    on_event: Listener | None = None,
) -> Record:
    """Downloads a model from the Hugging Face Hub into its cache."""
    watch = Progress(progress, cancel, on_event)
    return watch.call("pull", text(model), options({"revision": revision}))


def devices(**settings: Any) -> list[Record]:
    """Lists this machine's devices. The field "device" of each is its name for `device=`."""
    return list(call("devices", options(settings))["devices"])


def bench(
    *, cancel: threading.Event | None = None, on_event: Listener | None = None, **settings: Any
) -> Record:
    """Benchmarks the devices, which takes minutes, or seconds with `quick=True`."""
    return call("bench", options(settings), cancel=cancel, listener=on_event)


def _json(what: str, value: object) -> str:
    try:
        return json.dumps(_data.plain(value))
    except TypeError as cause:
        raise error("USAGE", f"{what}: {cause}") from None


class Model(Closing):
    """A model or adapter that is loaded for generation. Calls from several threads take turns.

    `adapter="merged"` adds an adapter's weights to its base model. `adapter="unmerged"` keeps them
    separate, which is the default if the adapter was trained by a job of version 3 or later.
    """

    def __init__(
        self, name: StrPath | Run, *, cancel: threading.Event | None = None, **settings: Any
    ) -> None:
        self._handle = Handle("model", exclusive=True)
        self.info = self._handle.open(name, settings, cancel)

    def generate(
        self,
        prompt: str,
        *,
        on_text: Callable[[str], object] | None = None,
        cancel: threading.Event | None = None,
        **settings: Any,
    ) -> Record:
        """Continues the prompt. The result has "text"; `on_text` gets it piece by piece."""
        if not isinstance(prompt, str):
            raise error("USAGE", f"prompt: expected a string, not {type(prompt).__name__}")
        return self._answer("model_generate", prompt, on_text, cancel, settings)

    def chat(
        self,
        messages: str | Sequence[Mapping[str, Any]],
        *,
        on_text: Callable[[str], object] | None = None,
        cancel: threading.Event | None = None,
        **settings: Any,
    ) -> Record:
        """Answers a conversation, or one message of the user. The rest is as for `generate`.

        The result may also have "tool_calls", and "reasoning_content", which `on_reasoning` gets
        piece by piece.
        """
        if isinstance(messages, str):
            messages = [{"role": "user", "content": messages}]
        _settings_to_json(settings, ("tools", "chat_template_kwargs"))
        return self._answer("model_chat", _json("messages", messages), on_text, cancel, settings)

    def _answer(
        self,
        function: str,
        prompt: str,
        on_text: Callable[[str], object] | None,
        cancel: threading.Event | None,
        settings: Record,
    ) -> Record:
        _sampling_check(settings, ("truncate",))
        on_reasoning = settings.pop("on_reasoning", None)

        def hear(event: Record) -> None:
            if on_reasoning is not None and event.get("reasoning_content"):
                on_reasoning(event["reasoning_content"])
            if on_text is not None and event["event"] == "token" and event.get("text"):
                on_text(event["text"])

        arguments = (self._handle, text(prompt), options(settings))
        return call(function, *arguments, cancel=cancel, listener=hear)

"""The schemas of clients' requests, and their translation to a job file.

No field of a request is ever a path.
"""

from __future__ import annotations

import json
from decimal import Decimal
from typing import Annotated, Any, Literal

from pydantic import BaseModel, ConfigDict, Field, ValidationInfo, field_validator, model_validator

from ._errors import invalid
from ._store import Record

Count = Annotated[int, Field(ge=1, le=1 << 24)]
Positive = Annotated[float, Field(gt=0)]
NotNegative = Annotated[float, Field(ge=0)]
Text = Annotated[str, Field(max_length=512)]

# The job file's default learning rates, by method and use of LoRA. They are repeated here because
# learning_rate_multiplier needs a number to multiply.
_LEARNING_RATES = {
    ("supervised", True): 5e-4,
    ("supervised", False): 5e-5,
    ("dpo", True): 1e-5,
    ("dpo", False): 1e-6,
}


class Strict(BaseModel):
    """Rejects unknown fields, so that no setting is silently ignored. Null selects the default."""

    model_config = ConfigDict(extra="forbid", allow_inf_nan=False)

    @model_validator(mode="before")
    @classmethod
    def _without_defaults(cls, given: Any) -> Any:
        if not isinstance(given, dict):
            return given
        defaults = (None, "auto") if cls is Hyperparameters else (None,)
        return {name: value for name, value in given.items() if value not in defaults}


class Hyperparameters(Strict):
    n_epochs: Count = 3
    batch_size: Count | None = None
    learning_rate_multiplier: Positive = 1
    beta: Positive | None = None
    # The remaining fields follow the names in Nebius' fine-tuning API.
    learning_rate: Positive | None = None
    lora: bool | None = None
    lora_r: Count | None = None
    lora_alpha: Positive | None = None
    lora_dropout: Annotated[float, Field(ge=0, le=0)] | None = None
    warmup_ratio: Annotated[float, Field(ge=0, lt=1)] | None = None
    weight_decay: NotNegative | None = None
    max_grad_norm: NotNegative | None = None
    context_length: Count | None = None
    packing: bool | None = None


class MethodSettings(Strict):
    hyperparameters: Hyperparameters | None = None


class Method(Strict):
    type: Literal["supervised", "dpo"] = "supervised"
    supervised: MethodSettings | None = None
    dpo: MethodSettings | None = None


class Verify(Strict):
    """The job file's "verify". Without `replicate`, a job has twins."""

    replay: Annotated[float, Field(ge=0, le=1)] | None = None
    replicate: Annotated[float, Field(ge=0, le=1)] | None = None


class Extra(Strict):
    """Fields of the job file that neither OpenAI nor Nebius has a name for."""

    version: Literal[1, 2, 3, 4] | None = None
    allow: list[Text] | None = None
    quantize: Literal["nf4", "q8"] | None = None
    precision: Literal["f32", "bf16", "int8"] | None = None
    modules: list[Text] | None = None
    columns: dict[Text, Text | None] | None = None
    schedule: Literal["constant", "linear", "cosine"] | None = None
    steps: Count | None = None
    shards: Count | None = None
    eval_every: Count | None = None
    eval_batches: Count | None = None
    save_every: Count | None = None
    early_stopping: Count | None = None
    verify: Verify | None = None
    budget: Annotated[Decimal, Field(gt=0, max_digits=18, decimal_places=9)] | None = None


class JobRequest(Strict):
    model: Text
    training_file: Text
    validation_file: Text | None = None
    seed: Annotated[int, Field(ge=0, lt=1 << 63)] = 1
    suffix: Annotated[str, Field(max_length=64, pattern=r"^[\w .-]*$")] | None = None
    metadata: dict[Annotated[str, Field(max_length=64)], Text] | None = Field(None, max_length=16)
    integrations: list[Any] = Field([], max_length=0)
    hyperparameters: Hyperparameters | None = None
    method: Method = Method()
    gradmill: Extra = Extra()

    def chosen(self) -> Hyperparameters:
        """Returns the hyperparameters. Those under `method` override the older top-level field."""
        kind = self.method.type
        if self.method.dpo if kind == "supervised" else self.method.supervised:
            raise invalid("method", f'its type is "{kind}", but its settings are for another')
        settings = self.method.supervised or self.method.dpo or MethodSettings()
        given: Record = {}
        for layer in (self.hyperparameters, settings.hyperparameters):
            given |= layer.model_dump(exclude_unset=True) if layer else {}
        if "beta" in given and kind != "dpo":
            raise invalid("beta", 'it needs the method "dpo"')
        return Hyperparameters(**given)


def _without_nones(**fields: Any) -> Record:
    return {name: value for name, value in fields.items() if value is not None}


def _adapter_settings(chosen: Hyperparameters, extra: Extra, start: str | None) -> Record | None:
    adapter = _without_nones(rank=chosen.lora_r, alpha=chosen.lora_alpha, modules=extra.modules)
    if start is not None and (adapter or chosen.lora is False):
        message = "this adapter can only be trained further in the shape that it has; leave out "
        raise invalid("model", message + "lora, lora_r, lora_alpha and modules")
    if chosen.lora is False and (adapter or extra.quantize):
        raise invalid("lora", "lora_r, lora_alpha, modules and quantize need it to be true")
    return None if chosen.lora is False else adapter | _without_nones(**{"from": start})


def job_file(request: JobRequest, name: str, origin: Record, data: dict[str, str]) -> Record:
    """Builds the job file for a request.

    `origin` describes the starting model: its "base" and job file "version", and optionally an
    "adapter" with its "quantize" setting.
    """
    chosen, extra, kind = request.chosen(), request.gradmill, request.method.type
    adapter = _adapter_settings(chosen, extra, origin.get("adapter"))
    rate = chosen.learning_rate or _LEARNING_RATES[kind, adapter is not None]
    rate *= chosen.learning_rate_multiplier
    train = _without_nones(
        epochs=None if extra.steps else chosen.n_epochs,
        batch=chosen.batch_size,
        seq=chosen.context_length,
        seed=request.seed,
        clip_norm=chosen.max_grad_norm,
        optimizer=_without_nones(lr=rate, weight_decay=chosen.weight_decay),
        schedule=_without_nones(name=extra.schedule, warmup=chosen.warmup_ratio) or None,
    )
    same_names = {"steps", "shards", "eval_every", "eval_batches", "save_every", "early_stopping"}
    return _without_nones(
        version=extra.version or origin["version"],
        allow=extra.allow,
        name=name,
        model=_without_nones(
            base=origin["base"], quantize=extra.quantize or origin.get("quantize")
        ),
        adapter=adapter,
        objective=_without_nones(name="dpo", beta=chosen.beta) if kind == "dpo" else None,
        precision=extra.precision,
        data=_without_nones(
            path=data["training_file"],
            validation=data.get("validation_file", 0),
            packing=chosen.packing,
            columns=extra.columns,
        ),
        train=train | extra.model_dump(include=same_names, exclude_none=True),
        verify=extra.verify and extra.verify.model_dump(exclude_none=True),
    )


def shown_method(kind: str, hyperparameters: Record) -> Record:
    """Returns the job's fields "hyperparameters" and "method", which both show the settings."""
    method = {"type": kind, kind: {"hyperparameters": hyperparameters}}
    return {"hyperparameters": hyperparameters, "method": method}


class StreamOptions(BaseModel):
    include_usage: bool | None = None


class ChatRequest(Strict):
    model: Text
    messages: list[dict[str, Any]] = Field(min_length=1)
    max_tokens: Count | None = None
    max_completion_tokens: Count | None = None
    temperature: Annotated[float, Field(ge=0, le=2)] = 1
    top_k: Annotated[int, Field(ge=0)] | None = None
    top_p: Annotated[float, Field(ge=0, le=1)] | None = None
    chat_template_kwargs: dict[Text, Any] | None = None
    seed: int | None = None
    stop: Text | Annotated[list[Text], Field(max_length=16)] = []
    stream: bool = False
    stream_options: StreamOptions = StreamOptions()
    # Client frameworks send these fields by default. Each is accepted only with a value that has no
    # effect.
    n: int = 1
    frequency_penalty: float = 0
    presence_penalty: float = 0
    logprobs: bool = False
    store: bool = False
    response_format: dict[Literal["type"], Literal["text"]] | None = None
    tools: list[Any] = []
    # Both values mean the same, since there are no tools.
    tool_choice: Literal["none", "auto"] = "none"
    parallel_tool_calls: bool | None = None
    logit_bias: dict[str, float] = {}
    user: str | None = None
    metadata: dict[str, str] | None = None

    @field_validator(
        "n", "frequency_penalty", "presence_penalty", "logprobs", "store", "tools", "logit_bias"
    )
    @classmethod
    def _neutral(cls, value: object, info: ValidationInfo) -> object:
        name = str(info.field_name)
        neutral = cls.model_fields[name].default
        if value != neutral:
            raise invalid(name, f"it is not supported; leave it out, or send {json.dumps(neutral)}")
        return value

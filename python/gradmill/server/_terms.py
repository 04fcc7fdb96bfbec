"""Rewords the library's messages to name the fields of an API request instead of a job file's."""

from __future__ import annotations

import re

from ._requests import Extra

_NAMES = {
    **{name: f"gradmill.{name}" for name in Extra.model_fields},
    "seq": "context_length",
    "batch": "batch_size",
    "epochs": "n_epochs",
    "lr": "learning_rate",
    "rank": "lora_r",
    "alpha": "lora_alpha",
    "clip_norm": "max_grad_norm",
    "warmup": "warmup_ratio",
    "validation": "validation_file",
    **{name: name for name in ("beta", "packing", "weight_decay")},
}
# Maps the names used by TRL and by job files to the request's fields, for suggestions.
_SYNONYMS = {
    **_NAMES,
    **dict.fromkeys(("max_seq_length", "max_length"), "context_length"),
    **dict.fromkeys(("num_train_epochs", "num_epochs"), "n_epochs"),
    "per_device_train_batch_size": "batch_size",
    "warmup_steps": "warmup_ratio",
    "max_steps": "gradmill.steps",
    "r": "lora_r",
    "target_modules": "gradmill.modules",
    "modules_to_save": "gradmill.modules",
}
# Advice in the library's messages that an API client must follow differently, or cannot follow.
_PHRASES = {
    r'"objective": "dpo"(?: in the job)?|the objective "dpo"': 'the method "dpo"',
    r"the job's objective is": "the job's method is",
    r'set "chat_template" in the job(?: to a template(?: file)?)?': "have the server's operator give the base a template",
    r' or "adapter\.modules_to_save" to \S+': "",
    r', or if it is a merged adapter, continue that with "adapter\.from"': "",
    r"\S*\bjobs/(ftjob-\w+)/model\b": r"the model of \1",
    r"train\.early_stopping needs validation data": "gradmill.early_stopping needs a validation_file",
    r'"chosen" and "rejected", since': (
        '"preferred_output" and "non_preferred_output", or "chosen" and "rejected", since'
    ),
}
_SECTION = r"(?:model|adapter|objective|data|train)"
# Matches a job field: a dotted path before a colon or in quotes, or a quoted name with a value or
# its section. Any other quoted name is left alone, since it may be a column of the client's data.
_FIELD = re.compile(
    rf'(?<![\w/.])"?{_SECTION}(?:\.[a-z_]+)*\.([a-z_]+)(?:"|(?=[:,]))'
    rf'|"(seq|columns|shards|batch|quantize)"|"(\w+)"(?=(?:: (?:\{{[^{{}}]*\}}|\S+))? in "{_SECTION}")'
)


def unsupported(field: str) -> str:
    ours = _SYNONYMS.get(field, field)
    return "this server does not support it" + (f"; did you mean {ours}?" if ours != field else "")


def in_request(message: str) -> str:
    for phrase, other in _PHRASES.items():
        message = re.sub(phrase, other, message)
    message = _FIELD.sub(lambda at: _NAMES.get(at[1] or at[2] or at[3], at[0]), message)
    return re.sub(rf' in "{_SECTION}"', "", message)

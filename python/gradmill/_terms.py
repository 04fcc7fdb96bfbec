"""The library's messages name options and fields of job files. Here they become keywords."""

from __future__ import annotations

import re
from collections.abc import Mapping

_SWITCHES = "resume overwrite merge half truncate keep wait chat match gguf"
_VALUES = (
    "out base keep-checkpoints device threads memory host-memory reserve-memory window tokens "
    "temperature top-k top-p seed budget max-price redo workers revision rewards "
    "tool-turns result-bytes gguf-type"
)
# A command that is to be typed keeps its options, and so do a leading path and what is quoted.
_OPTION = re.compile(
    r'^[^:;"]*/[^:;]*(?=:)|"[^"]*"|'
    r"\bgradmill [a-z]+ [^`;]*|(?<![^\s(])--("
    + "|".join(f"{_SWITCHES} {_VALUES}".split())
    + r")(?![\w-])(?: ([0-9][\w.]*\b)|(:)|(?<=device) (cpu\b|[a-z]+:[0-9]+))?"
)
_VALUE = r'\{[^{}]*(?:\{[^{}]*){0,2}\}+|"[^"]*"|[\w.+-]*\w'
_IN_SECTION = re.compile(rf'"(\w+)"(?:: ({_VALUE}))? in "(model|data|train)"')
_SETTING = re.compile(
    rf'"(version|objective|columns|adapter|packing|join|seq|profile)": ({_VALUE})'
)
_PATH = re.compile(r'(did you mean )?"((?:model|adapter|objective|data|train)(?:\.[a-z_]+)+)"')
_LITERALS = {"true": "True", "false": "False", "null": "None"}


def options(message: str) -> str:
    def keyword(found: re.Match[str]) -> str:
        if found[1] is None:
            return found[0]
        name = found[1].replace("-", "_")
        if found[4]:
            return f'{name}="{found[4]}"'
        if found[3]:
            return f"{name}:"
        return f"{name}={'True' if found[1] in _SWITCHES.split() else found[2] or ''}"

    message = re.sub(r'has no option "[\w-]+"', lambda at: at[0].replace("-", "_"), message)
    if message.startswith("the variable "):  # it names the option, and suggests no value
        return message
    return _OPTION.sub(keyword, message)


def _assignment(keywords: Mapping[str, str], field: str, value: str) -> str:
    """How to set a field of the job file: lr=..., adapter={"rank": ...}, or through set=."""
    value = re.sub(r'"[^"]*"|\w+', lambda word: _LITERALS.get(word[0], word[0]), value)
    parent, _, last = field.rpartition(".")
    if field in keywords:
        return f"{keywords[field]}={value}"
    if parent in keywords and parent != "objective":
        return f'{keywords[parent]}={{"{last}": {value or "..."}}}'
    if parent == "objective":
        name = "dpo" if last == "beta" else "grpo"
        return f'objective={{"name": "{name}", "{last}": {value or "..."}}}'
    return f'set={{"{field}": {value or "..."}}}'


def fields(message: str, known: Mapping[str, str]) -> str:
    """`known` has the field of each keyword."""
    keywords = {field: name for name, field in known.items()}

    def path(found: re.Match[str]) -> str:
        if not {found[2], found[2].rpartition(".")[0]} & {*keywords, "model.config"}:
            return found[0]  # it may be the name of a file
        if found[1] and found[2] in keywords:
            return f'{found[1]}"{keywords[found[2]]}"'
        return (found[1] or "") + _assignment(keywords, found[2], "")

    message = _PATH.sub(path, message.replace(" at the top level?", "?"))
    message = message.replace(", which `generate` takes as --job-version 3", "")
    message = message.replace(", or generate with chat=True", "")
    message = message.replace(" in the job's \"", ' in "')
    message = _IN_SECTION.sub(
        lambda at: _assignment(keywords, f"{at[3]}.{at[1]}", at[2] or ""), message
    )
    message = _SETTING.sub(lambda at: _assignment(keywords, known[at[1]], at[2]), message)
    message = message.replace('": null}', '": None}')
    return re.sub(r" in (the|a) job(?![\w'])", "", message)

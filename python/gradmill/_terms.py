"""Rewords the C library's messages, turning options and job fields into Python keywords."""

from __future__ import annotations

import re
from collections.abc import Mapping

_SWITCHES = "resume forget-options overwrite merge half truncate keep wait chat match gguf"
_VALUES = (
    "out base keep-checkpoints device threads memory host-memory reserve-memory window tokens "
    "temperature top-k top-p seed budget max-price redo workers revision rewards "
    "tool-turns result-bytes gguf-type"
)
# Options are not rewritten inside a suggested shell command, a leading path or quotes, so the
# pattern matches those first.
_OPTION = re.compile(
    r'^[^:;"]*/[^:;]*(?=:)|"[^"]*"|'
    r"\bgradmill [a-z]+ [^`;]*|(?<![^\s(])--("
    + "|".join(f"{_SWITCHES} {_VALUES}".split())
    + r")(?![\w-])(?: ([0-9][\w.]*\b)|(:)"
    r"|(?:(?<=device)|(?<=workers)) (cpu\b|any\b|[a-z]+:[0-9]+))?"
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
    return _OPTION.sub(keyword, message)


def _assignment(keywords: Mapping[str, str], field: str, value: str) -> str:
    """Returns the Python syntax that sets a job field: lr=..., adapter={"rank": ...} or set=."""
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
    """Rewrites the job fields in a message as keywords. `known` maps each keyword to its field."""
    keywords = {field: name for name, field in known.items()}

    def path(found: re.Match[str]) -> str:
        if not {found[2], found[2].rpartition(".")[0]} & {*keywords, "model.config"}:
            return found[0]  # Leave it unchanged, since it may be a file name.
        if found[1] and found[2] in keywords:
            return f'{found[1]}"{keywords[found[2]]}"'
        return (found[1] or "") + _assignment(keywords, found[2], "")

    message = _PATH.sub(path, message.replace(" at the top level?", "?"))
    message = message.replace(", which `generate` takes as --job-version 3", "")
    message = message.replace(", or generate with chat=True", "")
    message = message.replace(" in the job's \"", ' in "')
    message = re.sub(r'"allow": (\["\w+"\]) in the job, or --set \w+=\w+,', r"allow=\1", message)
    message = _IN_SECTION.sub(
        lambda at: _assignment(keywords, f"{at[3]}.{at[1]}", at[2] or ""), message
    )
    message = _SETTING.sub(lambda at: _assignment(keywords, known[at[1]], at[2]), message)
    message = message.replace('": null}', '": None}')
    return re.sub(r" in (the|a) job(?![\w'])", "", message)

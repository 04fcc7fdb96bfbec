"""Describes a model's tokenizer in a GGUF file, as llama.cpp's converter does."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any, NamedTuple

import gguf
from gguf import TokenType

from ._library import Record

_WORDS = r"(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?\p{L}+|"
_REST = r"| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+"

# llama.cpp knows each pre-tokenizer by a name. The keys here are the pre-tokenizer's steps and its
# "ignore_merges" flag. llama.cpp's converter finds the name from a hash of token ids instead, which
# would require another implementation of the tokenizer here.
_SPLITTERS = {
    (("ByteLevel",), False): "gpt-2",
    (("Digits", "ByteLevel"), False): "smollm",
    ((_WORDS + r"\p{N}" + _REST,), False): "qwen2",
    ((_WORDS + r"\p{N}{1,3}" + _REST,), True): "llama-bpe",
    ((_WORDS + r"\p{N}{1,3}" + _REST,), False): "smaug-bpe",
}
# llama.cpp's converter treats these as control tokens, even if a model does not mark them special.
_CONTROL = re.compile(r"<\|.*\|>|<｜.*｜>|<unused.*>|<pad>|<mask>|<2mass>|\[@BOS@\]", re.DOTALL)
_BYTE = re.compile(r"<0x[0-9A-Fa-f]{2}>")
_ADDED_SCORE, _UNUSED_SCORE = -1000.0, -10000.0
_CODE_LLAMA_VOCAB, _CODE_LLAMA_END = 32016, 32010


class _Token(NamedTuple):
    text: str
    kind: TokenType
    score: float = _ADDED_SCORE


def json_read(path: Path) -> Record:
    """Reads a JSON object from a file, or returns an empty one if the file is missing."""
    return dict(json.loads(path.read_bytes())) if path.is_file() else {}


def _added_token(entry: Record) -> _Token:
    text = entry["content"]
    if entry.get("special") or _CONTROL.fullmatch(text):
        return _Token(text, TokenType.CONTROL)
    return _Token(text.replace("▁", " "), TokenType.USER_DEFINED)


def _steps(file: Record, stage: str) -> list[Record]:
    """Returns the steps of a stage such as "normalizer", which may be one or a sequence."""
    step = file.get(stage) or {}
    for key in ("normalizers", "pretokenizers", "processors"):
        if key in step:
            return [one for inner in step[key] for one in _steps({stage: inner}, stage)]
    return [step] if step else []


def _pre_tokenizer_name(file: Record) -> str:
    steps = _steps(file, "pre_tokenizer")
    names = tuple(
        step["pattern"].get("Regex") if step["type"] == "Split" else step["type"]
        for step in steps
        if step.get("use_regex", True)
    )
    key = (names, bool(file["model"].get("ignore_merges")))
    if key not in _SPLITTERS or any(step.get("add_prefix_space") for step in steps):
        raise NotImplementedError("this tokenizer's way to split a text")
    return _SPLITTERS[key]


def _bpe_tokens(file: Record) -> dict[int, _Token]:
    tokens = {i: _Token(text, TokenType.NORMAL) for text, i in file["model"]["vocab"].items()}
    return tokens | {entry["id"]: _added_token(entry) for entry in file.get("added_tokens", ())}


def _pieces_of_model(folder: Path, settings: Record) -> dict[int, _Token]:
    from sentencepiece import SentencePieceProcessor

    model: Any = SentencePieceProcessor()
    model.LoadFromSerializedProto((folder / "tokenizer.model").read_bytes())
    kinds = {
        TokenType.UNKNOWN: model.IsUnknown,
        TokenType.CONTROL: model.IsControl,
        TokenType.UNUSED: model.IsUnused,
        TokenType.BYTE: model.IsByte,
    }
    tokens = {}
    for i in range(model.vocab_size()):
        kind = next((kind for kind, has in kinds.items() if has(i)), TokenType.NORMAL)
        tokens[i] = _Token(model.IdToPiece(i), kind, model.GetScore(i))
    for text, i in json_read(folder / "added_tokens.json").items():
        tokens[i] = _Token(text, TokenType.USER_DEFINED)
    listed = settings.get("added_tokens_decoder", {})
    return tokens | {int(i): _added_token(entry) for i, entry in listed.items()}


def _pieces_of_merges(file: Record) -> dict[int, _Token]:
    """Builds SentencePiece-style tokens from tokenizer.json, scored by the rank of their merge.

    llama.cpp merges the pair with the highest score first. Its converter gives all pieces the same
    score here, which makes llama.cpp tokenize differently.
    """
    ranks: dict[str, int] = {}
    for rank, merge in enumerate(file["model"]["merges"]):
        ranks.setdefault("".join(merge).replace(" ", ""), rank)
    tokens = {
        i: _Token(
            text, TokenType.BYTE if _BYTE.fullmatch(text) else TokenType.NORMAL, -ranks.get(text, 0)
        )
        for text, i in file["model"]["vocab"].items()
    }
    return tokens | {entry["id"]: _added_token(entry) for entry in file.get("added_tokens", ())}


def _sentencepiece_tokens(folder: Path, file: Record, settings: Record) -> dict[int, _Token]:
    tokens = _pieces_of_merges(file)  # Only tokenizer.json is sure to have every added token.
    if (folder / "tokenizer.model").is_file():
        tokens |= _pieces_of_model(folder, settings)
    return tokens


def _special_tokens_read(folder: Path, file: Record, size: int, pieces: bool) -> gguf.SpecialVocab:
    special = gguf.SpecialVocab(folder, load_merges=not pieces, n_vocab=size)
    adds, steps = special.add_special_token, _steps(file, "post_processor")
    if any(step["type"] == "ByteLevel" for step in steps):
        adds.setdefault("eos", False)
    # Set BOS explicitly: prompts must begin as in training, and llama.cpp's and Ollama's defaults
    # differ.
    adds["bos"] = any("SpecialToken" in step["single"][0] for step in steps if step.get("single"))
    template = folder / "chat_template.jinja"
    # As in transformers, this file overrides the template in tokenizer_config.json.
    if template.is_file():
        special.chat_template = template.read_text(encoding="utf-8")
    return special


def _stop_tokens_name(special: gguf.SpecialVocab, folder: Path, tokens: list[_Token]) -> None:
    """Names the further tokens at which generation stops, of which GGUF has room for two.

    The chat template's marks come first, since one of them ends a turn.
    """
    named, template = special.special_token_ids, str(special.chat_template)
    listed = json_read(folder / "generation_config.json").get("eos_token_id")
    known = {named.get(kind) for kind in ("eos", "eot", "eom")}
    stops = [
        stop
        for stop in (listed if isinstance(listed, list) else [listed])
        if isinstance(stop, int) and 0 <= stop < len(tokens) and stop not in known
    ]
    marks = {i for i in stops if tokens[i].kind != TokenType.NORMAL and tokens[i].text in template}
    ordered = sorted(stops, key=lambda stop: (stop not in marks, -stops.index(stop)))
    free = [kind for kind in ("eot", "eom") if kind not in named]
    named.update(zip(free, ordered))


def _newer_keys_describe(writer: gguf.GGUFWriter, file: Record, settings: Record) -> None:
    """Writes the keys that llama.cpp's converter has, but the gguf package on PyPI still lacks."""
    schemes = [step.get("prepend_scheme") for step in _steps(file, "pre_tokenizer")]
    values = {
        "normalizer.nfc": {"type": "NFC"} in _steps(file, "normalizer") or None,
        "clean_spaces": settings.get("clean_up_tokenization_spaces"),
        "metaspace.prepend_scheme": next(filter(None, schemes), None),
    }
    for name, value in values.items():
        key = f"tokenizer.ggml.{name}"
        if value is not None and key not in writer.kv_data[0]:
            writer.add_key_value(key, value, gguf.GGUFValueType.get_type(value))


def describe(writer: gguf.GGUFWriter, folder: Path, size: int) -> None:
    """Writes the tokenizer's metadata.

    `size` is the number of the model's embeddings, which may exceed the number of its tokens.
    """
    file = json.loads((folder / "tokenizer.json").read_bytes())
    settings = json_read(folder / "tokenizer_config.json")
    pieces, llama = bool(file["model"].get("byte_fallback")), writer.arch == "llama"
    splitter = "default" if pieces else _pre_tokenizer_name(file)
    known = _sentencepiece_tokens(folder, file, settings) if pieces else _bpe_tokens(file)
    tokens = [
        known.get(i) or _Token(f"[PAD{i}]", TokenType.UNUSED, _UNUSED_SCORE) for i in range(size)
    ]
    if llama and settings.get("add_prefix_space") is not None:
        writer.add_add_space_prefix(settings["add_prefix_space"])
    writer.add_tokenizer_model("llama" if pieces else "gpt2")
    writer.add_tokenizer_pre(splitter)
    writer.add_token_list([token.text for token in tokens])
    if pieces:
        writer.add_token_scores([float(token.score) for token in tokens])
    writer.add_token_types([int(token.kind) for token in tokens])

    special = _special_tokens_read(folder, file, size, pieces)
    if llama and size == _CODE_LLAMA_VOCAB:
        special.special_token_ids["eot"] = _CODE_LLAMA_END
    _stop_tokens_name(special, folder, tokens)
    special.add_to_gguf(writer, quiet=True)
    _newer_keys_describe(writer, file, settings)

"""Compares our token ids with those of Hugging Face's tokenizers, for every way of prepending a
space to a text.

compare.py TOKENS FOLDER. If transformers is installed, the tokenizers that its classes save are
compared too.
"""

import importlib.util
import itertools
import json
import pathlib
import random
import subprocess
import sys

from tokenizers import Tokenizer

HERE = pathlib.Path(__file__).parent
MARK = "\u2581"
PIECES = ["the", "light", "e", " ", " ", "  ", MARK, "\n", ".", "12", "\u00e9", "\u6c34"]
PIECES += ["<|im_end|>", "<|end|>", "<plain>", "WORD", "<strip>", "<|"]
# These pieces exercise the splitting regexes: capitals, a title-case letter, letters without case,
# combining marks and contractions.
PIECES += ["A", "LL", "\u01c5", "\u02b0", "\u0301", "'", "'s", "'Re", "/", "\r", ">", "> </"]
ENDINGS = "(?i:'s|'t|'re|'ve|'m|'ll|'d)"
LEAD = r"[^\r\n\p{L}\p{N}]?"
UPPER, LOWER = r"[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]", r"[\p{Ll}\p{Lm}\p{Lo}\p{M}]"
SPACES = r"|\s*[\r\n]+|\s+(?!\S)|\s+"
EXPRESSIONS = {
    "cl100k": rf"{ENDINGS}|{LEAD}\p{{L}}+|\p{{N}}{{1,3}}| ?[^\s\p{{L}}\p{{N}}]+[\r\n]*",
    "o200k": f"{LEAD}{UPPER}*{LOWER}+{ENDINGS}?|{LEAD}{UPPER}+{LOWER}*{ENDINGS}?"
    r"|\p{N}{1,3}| ?[^\s\p{L}\p{N}]+[\r\n/]*",
    "tekken": f"{LEAD}{UPPER}*{LOWER}+|{LEAD}{UPPER}+{LOWER}*"
    r"|\p{N}| ?[^\s\p{L}\p{N}]+[\r\n/]*",
    "qwen3_5": ENDINGS + "|" + LEAD + r"[\p{L}\p{M}]+|\p{N}| ?[^\s\p{L}\p{M}\p{N}]+[\r\n]*",
}
LFM2_5 = rf"'(?i:[sdmt]|ll|ve|re)|{LEAD}\p{{L}}+|\p{{N}}{{1,3}}| ?[^\s\p{{L}}\p{{N}}]+[\r\n]*"
LFM2_5 += r"|\s*[\r\n]|\s+(?!\S)|\s"


def family(name, merges=()):
    """Returns a tokenizer of this folder, extended with merges and each kind of added token."""
    file = json.loads((HERE / f"{name}.json").read_text())
    file.pop("normalizer", None)
    vocab = file["model"]["vocab"]
    for left, right in merges:
        for token in (left, right, left + right):
            vocab.setdefault(token, len(vocab))
        file["model"]["merges"].insert(0, [left, right])
    special = file["added_tokens"][0]
    file["added_tokens"] += [
        {**special, "content": "<plain>", "normalized": True, "special": False},
        {**special, "content": "WORD"},
        {**special, "content": "<strip>", "lstrip": True, "rstrip": True},
    ]
    for i, token in enumerate(file["added_tokens"]):
        token["id"] = len(vocab) + i
    return file


def published():
    """Returns tokenizers with the pre-tokenizer steps of published ones. Most byte pairs merge, so
    that a wrong split changes the ids.
    """
    names = list(family("gpt2")["model"]["vocab"])
    edges = {byte for piece in PIECES for byte in (piece.encode()[0], piece.encode()[-1])}
    pairs = list(itertools.product([names[byte] for byte in sorted(edges)], repeat=2))
    random.Random(1).shuffle(pairs)
    files = {}
    for name, expression in EXPRESSIONS.items():
        file = files[name] = family("qwen2", pairs)
        split = file["pre_tokenizer"]["pretokenizers"][0]
        split["pattern"]["Regex"] = expression + SPACES
        if name == "qwen3_5":
            file["normalizer"] = {"type": "NFC"}
        else:
            split.update(behavior="Removed", invert=True)
        file["decoder"] = file["pre_tokenizer"]["pretokenizers"][1]
    files["lfm2_5"] = json.loads(json.dumps(files["cl100k"]))
    files["lfm2_5"]["pre_tokenizer"]["pretokenizers"][0]["pattern"]["Regex"] = LFM2_5
    replace = {"type": "Replace", "pattern": {"String": " "}, "content": MARK}
    back = {"type": "Replace", "pattern": {"String": MARK}, "content": " "}
    decoder = {"type": "Sequence", "decoders": [back, {"type": "ByteFallback"}, {"type": "Fuse"}]}
    prepend = {"type": "Prepend", "prepend": MARK}
    files["phi3"] = family("mistral") | {
        "normalizer": {"type": "Sequence", "normalizers": [prepend, replace]},
        "decoder": decoder,
    }
    split = {"type": "Split", "pattern": {"String": " "}, "behavior": "MergedWithPrevious"}
    files["gemma"] = family("mistral", [(">" + MARK, "</"), ("<", "/"), (">", MARK), (MARK, MARK)]) | {
        "normalizer": replace,
        "pre_tokenizer": {**split, "invert": False},
        "decoder": decoder,
    }
    vocab, added = files["gemma"]["model"]["vocab"], files["gemma"]["added_tokens"]
    added.append({**added[0], "id": vocab[2 * MARK], "content": 2 * MARK, "special": False})
    return files


def written():
    yield from published().items()
    forms = [
        {"prepend_scheme": scheme, "split": split}
        for scheme in ("always", "first", "never")
        for split in (False, True)
    ]
    forms += [{"add_prefix_space": True}, {"add_prefix_space": True, "prepend_scheme": "first"}]
    for form, merges in itertools.product(forms, [[(MARK, MARK)], [("e", MARK)]]):
        step = {"type": "Metaspace", "replacement": MARK, **form}
        yield f"{form} {merges}", {**family("mistral", merges), "pre_tokenizer": step}
    file = family("gpt2")
    file["pre_tokenizer"]["add_prefix_space"] = True
    yield "ByteLevel with add_prefix_space", file


def saved(folder):
    import transformers

    for kind, name, options in [
        ("Llama", "mistral", {"legacy": True}),
        ("Llama", "mistral", {"legacy": False}),
        ("Llama", "mistral", {"add_prefix_space": False}),
        ("Gemma", "mistral", {}),
        ("GPT2", "gpt2", {}),
        ("GPT2", "gpt2", {"add_prefix_space": True}),
        ("Qwen2", "qwen2", {}),
    ]:
        model = family(name)["model"]
        merges = [tuple(merge) for merge in model["merges"]]
        made = getattr(transformers, f"{kind}Tokenizer")(
            vocab=model["vocab"], merges=merges, **options
        )
        made.add_tokens(["<plain>"])
        made.add_tokens(["<|im_end|>"], special_tokens=True)
        made.save_pretrained(folder)
        yield f"{kind} {options}", json.loads((folder / "tokenizer.json").read_text())


def main(program, folder):
    draw = random.Random(1)
    texts = PIECES + ["".join(draw.choices(PIECES, k=draw.randint(2, 9))) for _ in range(1500)]
    files = list(written())
    if importlib.util.find_spec("transformers") is not None:
        files += saved(folder)
    failures = 0
    for name, file in files:
        path = folder / "tokenizer.json"
        path.write_text(json.dumps(file))
        theirs = Tokenizer.from_file(str(path))
        if hasattr(theirs, "compile"):  # tokenizers needs this from version 1.0 on.
            theirs = theirs.compile()
        ours = subprocess.run(
            [program, path], input="\0".join(texts).encode(), stdout=subprocess.PIPE, check=False
        )
        lines = ours.stdout.decode().splitlines()
        wrong = [
            text
            for text, line in itertools.zip_longest(texts, lines, fillvalue="")
            if [int(i) for i in line.split()]
            != list(theirs.encode(text, add_special_tokens=False).ids)
        ]
        print(f"{name}: {len(wrong)} of {len(texts)} differ", sorted(wrong, key=len)[:3])
        failures += ours.returncode != 0 or len(wrong) > 0
    return failures > 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], pathlib.Path(sys.argv[2])))

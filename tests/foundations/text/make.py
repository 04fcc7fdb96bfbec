"""Makes the small vocabularies beside this file, and the ids that Hugging Face's tokenizers give with them.

pip install tokenizers==1.0.0
tests/foundations/text/make.py                        writes FAMILY.json and ids.jsonl
tests/foundations/text/make.py --published TOKENS     compares published vocabularies on the texts of this repository;
                                          TOKENS is the program made of tokens.c. 77: no network
"""

import itertools
import json
import pathlib
import random
import subprocess
import sys

from tokenizers import Tokenizer

HERE = pathlib.Path(__file__).parent
CONTRACTIONS = "(?i:'s|'t|'re|'ve|'m|'ll|'d)"
REST = r"| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+"
LLAMA3 = CONTRACTIONS + r"|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}{1,3}" + REST
QWEN2 = CONTRACTIONS + r"|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}" + REST
MINICPM5 = CONTRACTIONS + r"|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}+" + REST
SPECIAL = ["<|end|>", "<|im_start|>", "<|im_end|>"]
MERGES = 120


def byte_names():
    """Returns GPT-2's character for each byte: itself if printable, or else from U+0100 on."""
    names, others = {}, 0
    for byte in range(256):
        if 33 <= byte <= 126 or 161 <= byte <= 172 or byte >= 174:
            names[byte] = chr(byte)
        else:
            names[byte] = chr(256 + others)
            others += 1
    return names


def merges_learn(words, count):
    """Learns BPE merges by repeatedly joining the most frequent adjacent pair. Ties go to the first
    by name.
    """
    merges = []
    for _ in range(count):
        pairs = {}
        for word, often in words.items():
            for pair in itertools.pairwise(word):
                pairs[pair] = pairs.get(pair, 0) + often
        best = min(pairs, key=lambda pair: (-pairs[pair], pair))
        merges.append(list(best))
        words = {joined(word, best): often for word, often in words.items()}
    return merges


def joined(word, pair):
    out = []
    for symbol in word:
        if out and (out[-1], symbol) == pair:
            out[-1] += symbol
        else:
            out.append(symbol)
    return tuple(out)


def vocabulary(symbols, merges):
    vocab = {symbol: i for i, symbol in enumerate(symbols)}
    for left, right in merges:
        vocab.setdefault(left + right, len(vocab))
    return vocab


def added(first):
    flags = {
        "single_word": False,
        "lstrip": False,
        "rstrip": False,
        "normalized": False,
        "special": True,
    }
    return [
        {"id": first + i, "content": name, **flags} for i, name in enumerate(SPECIAL)
    ]


def byte_level(use_regex):
    return {
        "type": "ByteLevel",
        "add_prefix_space": False,
        "trim_offsets": True,
        "use_regex": use_regex,
    }


def split(*regexes):
    parts = [
        {
            "type": "Split",
            "pattern": {"Regex": regex},
            "behavior": "Isolated",
            "invert": False,
        }
        for regex in regexes
    ]
    return {"type": "Sequence", "pretokenizers": [*parts, byte_level(False)]}


def families(text):
    names = byte_names()
    counts = {}
    for piece in text.replace("\n", " \n ").split(" "):
        word = tuple(names[byte] for byte in b" " + piece.encode())
        counts[word] = counts.get(word, 0) + 1
    merges = merges_learn(counts, MERGES)
    vocab = vocabulary(names.values(), merges)
    digits = [{"type": "Digits", "individual_digits": True}, byte_level(True)]
    first = {"SpecialToken": {"id": SPECIAL[0], "type_id": 0}}
    template = {
        "type": "TemplateProcessing",
        "single": [first, {"Sequence": {"id": "A", "type_id": 0}}],
        "pair": [
            {"Sequence": {"id": "A", "type_id": 0}},
            {"Sequence": {"id": "B", "type_id": 1}},
        ],
        "special_tokens": {
            SPECIAL[0]: {"id": SPECIAL[0], "ids": [len(vocab)], "tokens": [SPECIAL[0]]}
        },
    }
    model = {"type": "BPE", "byte_fallback": False, "vocab": vocab, "merges": merges}
    level = {"model": model, "added_tokens": added(len(vocab))}
    yield "gpt2", {**level, "pre_tokenizer": byte_level(True)}
    yield (
        "smollm2",
        {**level, "pre_tokenizer": {"type": "Sequence", "pretokenizers": digits}},
    )
    whole = {
        **level,
        "model": {**model, "ignore_merges": True},
        "post_processor": template,
    }
    yield "llama3", {**whole, "pre_tokenizer": split(LLAMA3)}
    yield (
        "qwen2",
        {**level, "normalizer": {"type": "NFC"}, "pre_tokenizer": split(QWEN2)},
    )
    yield "mistral", mistral(text)
    # These merges reveal where numbers, and the spaces before them, are split.
    more = [[a, b] for a, b in ("12", "34", "56", "67", names[32] * 2)] + [["12", "3"]]
    merges = merges + [pair for pair in more if pair not in merges]
    vocab = vocabulary(names.values(), merges)
    yield (
        "minicpm5",
        {
            "model": {**model, "vocab": vocab, "merges": merges},
            "added_tokens": added(len(vocab)),
            "pre_tokenizer": split(r"\p{N}{1,3}", MINICPM5),
        },
    )


def mistral(text):
    space = "\u2581"
    counts = {}
    for piece in text.split():
        word = tuple(space + piece)
        counts[word] = counts.get(word, 0) + 1
    letters = sorted({letter for word in counts for letter in word})
    merges = merges_learn(counts, MERGES)
    symbols = ["<unk>"] + [f"<0x{byte:02X}>" for byte in range(256)] + letters
    vocab = vocabulary(symbols, merges)
    replace = {"type": "Replace", "pattern": {"String": " "}, "content": space}
    normalizers = [{"type": "Prepend", "prepend": space}, replace]
    model = {
        "unk_token": "<unk>",
        "fuse_unk": True,
        "byte_fallback": True,
        "vocab": vocab,
        "merges": merges,
    }
    return {
        "model": {"type": "BPE", **model},
        "added_tokens": added(len(vocab)),
        "normalizer": {"type": "Sequence", "normalizers": normalizers},
    }


def cases():
    """Returns test texts that have tripped up tokenizers before, and random mixtures of them."""
    pieces = [
        "the",
        " the",
        "  ",
        "\n",
        "\r\n",
        "\t",
        " \n ",
        "don't",
        "DON'T",
        "'\u017f",
        "x1234567",
        "3.14",
        "\u00bd",
        "\u00e9",
        "e\u0301",
        "\u1e9b\u0323",
        "\u65e5\u672c\u8a9e",
        "\u0915\u094d\u0937",
        "\U0001f469\u200d\U0001f680",
        "\u00a0",
        "\u3000",
        "\u2581",
        "\u180e",
        "\u0085",
        "_",
        "...",
        "<|im_end|>",
        "<|im_end",
        "|>",
        "{\n    return;\n}",
    ]
    yield from pieces
    draw = random.Random(1)
    for _ in range(25):
        yield "".join(draw.choice(pieces) for _ in range(draw.randint(2, 9)))
    yield "a  1234567   12 \u00bd\u0663123\t\t5"


def make():
    text = (HERE / "../../../examples/chat/chats.jsonl").read_text()
    said = [
        message["content"]
        for line in text.splitlines()
        for message in json.loads(line)["messages"]
    ]
    with open(HERE / "ids.jsonl", "w") as out:
        for name, file in families("\n".join(said)):
            path = HERE / f"{name}.json"
            path.write_text(
                json.dumps({"version": "1.0", **file}, separators=(",", ":")) + "\n"
            )
            tokenizer = Tokenizer.from_file(str(path)).compile()
            for case in cases():
                ids = list(tokenizer.encode(case, add_special_tokens=False).ids)
                out.write(
                    json.dumps({"file": path.name, "text": case, "ids": ids}) + "\n"
                )


def compare(program):
    from huggingface_hub import hf_hub_download

    texts = sorted(
        [
            *HERE.glob("../../../docs/*.md"),
            *HERE.glob("../../../src/*/*/*.c"),
            HERE / "ids.jsonl",
        ]
    )
    said = "".join(path.read_text() for path in texts)
    said += "".join(
        json.loads(line)["text"]
        for line in (HERE / "ids.jsonl").read_text().splitlines()
    )
    same = True
    for name in ["openai-community/gpt2", "HuggingFaceTB/SmolLM2-135M-Instruct"]:
        try:
            file = hf_hub_download(name, "tokenizer.json")
        except OSError as why:
            print(f"{name}: {why}")
            return 77
        ours = subprocess.run(
            [program, file], input=said.encode(), capture_output=True, check=True
        ).stdout
        theirs = (
            Tokenizer.from_file(file)
            .compile()
            .encode(said, add_special_tokens=False)
            .ids
        )
        same = same and [int(i) for i in ours.split()] == list(theirs)
        print(f"{name}: {len(theirs)} tokens, {'the same' if same else 'OTHERS'}")
    return 0 if same else 1


if __name__ == "__main__":
    sys.exit(compare(sys.argv[2]) if len(sys.argv) == 3 else make())

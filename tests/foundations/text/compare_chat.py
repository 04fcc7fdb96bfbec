"""Compares the tokens, loss masks and end of turn of each family's chat template with transformers.

compare_chat.py CHAT_TOKENS FOLDER [MODEL_FOLDER END_OF_TURN]...

The templates are TRL's copies. The vocabularies are small, but have each family's tokenizer steps
and flags.
"""

import importlib.util
import json
import pathlib
import subprocess
import sys

import compare
import compare_jinja
from transformers import AutoTokenizer, TokenizersBackend

IM = ["<|im_end|>", "<|endoftext|>", "<|im_start|>"]
PHI = ["<|end|>", "<|endoftext|>", "<|user|>", "<|assistant|>", "<|system|>"]
MISTRAL = ["[INST]", "</s>", "[/INST]", "[SYSTEM_PROMPT]", "[/SYSTEM_PROMPT]", "<s>"]
# Each entry has a template, a tokenizer, its added tokens (end of turn, end of text, others) and
# their flags.
FAMILIES = [
    ("gemma3", "gemma", ["<end_of_turn>", "<eos>", "<start_of_turn>", "<bos>"], []),
    ("phi3", "phi3", PHI, ["rstrip"]),
    ("phi3_5", "phi3", PHI, ["rstrip"]),
    ("phi4", "cl100k", [*IM, "<|im_sep|>"], ["lstrip", "rstrip"]),
    ("phi4_mini", "o200k", PHI, ["rstrip"]),
    ("olmo3_instruct", "cl100k", IM, []),
    ("qwen3_5_think", "qwen3_5", [*IM, "<think>", "</think>"], []),
    ("qwen3_5_nothink", "qwen3_5", [*IM, "<think>", "</think>"], []),
    ("lfm2", "cl100k", [*IM, "<|startoftext|>"], []),
    ("lfm2_2_5", "lfm2_5", [*IM, "<|startoftext|>"], []),
    ("mistral_medium_3_5", "tekken", MISTRAL, []),
]
ASKED = ["Is QUESTION's the light on?", " QUESTION two\n"]
ANSWERS = ["It's on: 1234 水.", "No,  <b> </b> it isn't"]
TURNS = [
    {"role": role, "content": text}
    for pair in zip(ASKED, ANSWERS)
    for role, text in zip(("user", "assistant"), pair)
]
CHATS = [TURNS[:2], TURNS, [{"role": "system", "content": "QUESTION none"}, *TURNS]]


def model_write(folder, template, kind, names, flags):
    file = compare.published()[kind]
    first = len(file["model"]["vocab"])
    plain = file["added_tokens"][0]
    file["added_tokens"] = [token for token in file["added_tokens"] if token["id"] < first] + [
        {**plain, "id": first + i, "content": name, **dict.fromkeys(flags, True)}
        for i, name in enumerate(names)
    ]
    path = folder / "tokenizer.json"
    path.write_text(json.dumps(file))
    trl = pathlib.Path(importlib.util.find_spec("trl").origin).parent
    made = TokenizersBackend(tokenizer_file=str(path), eos_token=names[1], bos_token=names[-1])
    made.chat_template = (trl / "chat_templates" / f"{template}.jinja").read_text()
    made.save_pretrained(folder)


def faults(program, folder, ends):
    theirs = AutoTokenizer.from_pretrained(folder)
    text = "\n".join(map(json.dumps, CHATS))
    ours = subprocess.run([program, folder], input=text.encode(), stdout=subprocess.PIPE, check=True)
    stop, *lines = ours.stdout.decode().splitlines()
    if theirs.convert_ids_to_tokens(int(stop)) != ends[-1]:
        yield f"stops at {stop}"
    for chat, line in zip(CHATS, lines, strict=True):
        wanted = theirs.apply_chat_template(chat)["input_ids"]
        if list(map(int, line.split())) != wanted:
            yield f"other ids for {len(chat)} messages"
        learned = theirs.decode([int(i) for i in line.split() if i[0] == "+"])
        answers = ANSWERS[: len(chat) // 2]
        closed = [ends[0]] * (len(answers) - 1) + [ends[-1]]
        rest = learned
        for answer, end in zip(answers, closed):
            rest = rest.replace(answer + end, "", 1)
        for allowed in ("<think>", "</think>", "<|endoftext|>"):
            rest = rest.replace(allowed, "")
        if rest.strip():
            yield f"learns {learned!r}"


def main(program, folder, *models):
    compare_jinja.reference.datetime = compare_jinja.FixedDate
    found = {name: list(faults(program, name, [end])) for name, end in zip(models[::2], models[1::2])}
    for template, kind, names, flags in FAMILIES:
        model_write(pathlib.Path(folder), template, kind, names, flags)
        ends = names[:2] if template == "olmo3_instruct" else names[:1]
        ends = ["</s>"] if names is MISTRAL else ends
        found[template] = list(faults(program, folder, ends))
    for name, each in found.items():
        print(f"{name}: {each or 'the same'}")
    return any(found.values())


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))

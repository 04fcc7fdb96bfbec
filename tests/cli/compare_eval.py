"""Compares `eval`'s loss, token accuracy and margin for each record with transformers and PEFT.

compare_eval.py GRADMILL
"""

import json
import pathlib
import random
import subprocess
import sys

import tiny_chat as tiny
import torch
from peft import PeftModel
from transformers import AutoModelForCausalLM

SYSTEM = tiny.said("system", "Be brief.")
DRAW = random.Random(1)


def text():
    return " ".join(DRAW.choices(tiny.WORDS, k=DRAW.randint(1, 30)))


def gradmill(*words):
    return subprocess.run([sys.argv[1], *words], stdout=subprocess.PIPE, check=True).stdout


def evaluate(rows):
    tiny.write("held.jsonl", "".join(json.dumps(row) + "\n" for row in rows))
    result = gradmill("eval", "tuned", "held.jsonl", "--json", "--out", "lines", "--overwrite")
    lines = [json.loads(line) for line in pathlib.Path("lines").read_bytes().splitlines()]
    assert len(lines) == len(rows)
    return json.loads(result)["metrics"], lines


def turn(role, content):
    """Returns the tokens of one chat turn. Each byte is a token, and 257 and 258 delimit a turn."""
    return [257, *f"{role}\n{content}".encode(), 258, *b"\n"]


@torch.no_grad()
def score(model, question, answer):
    """Returns the answer's mean loss, its number of tokens, and how many are predicted correctly.
    """
    prompt = turn(**SYSTEM) + turn("user", question)
    ids = torch.tensor([prompt + turn("assistant", answer)])
    first = len(prompt) + 1 + len("assistant\n")
    labels = ids.masked_fill(torch.arange(ids.shape[1]) < first, -100)
    output = model(ids, labels=labels)
    right = output.logits[0, first - 1 : -1].argmax(-1) == ids[0, first:]
    return output.loss.item(), len(right), right.sum().item()


tiny.model("base")
settings = {"steps": 20, "batch": 2, "seq": 96, "optimizer": {"lr": 0.01}}
tiny.job(version=3, data={"system": SYSTEM["content"]}, train=settings)
gradmill("train", "job.json", "--out", "tuned")
models = {
    name: AutoModelForCausalLM.from_pretrained("base", dtype=torch.float32)
    for name in ("result", "base")
}
models["result"] = PeftModel.from_pretrained(models["result"], "tuned")

texts = [(text(), text(), text()) for _ in range(20)]
asked = [{"prompt": [tiny.said("user", question)]} for question, _, _ in texts]
answers = [[[tiny.said("assistant", answer)] for answer in both] for _, *both in texts]
metrics, lines = evaluate([row | {"completion": a} for row, (a, _) in zip(asked, answers)])
_, pairs = evaluate([row | {"chosen": a, "rejected": b} for row, (a, b) in zip(asked, answers)])
for name, model in models.items():
    scores = [score(model, question, chosen) for question, chosen, _ in texts]
    for line, pair, (loss, count, right), (question, _, other) in zip(lines, pairs, scores, texts):
        assert line["tokens"] == count and abs(line[name]["loss"] - loss) < 1e-5, (line, loss)
        assert line[name]["token_accuracy"] == right / count, (line, right)
        other_loss, other_count, _ = score(model, question, other)
        margin = other_loss * other_count - loss * count
        assert abs(pair[name]["margin"] - margin) < 1e-5 * (count + other_count), (pair, margin)
    tokens = sum(count for _, count, _ in scores)
    error = metrics["loss"][name] - sum(loss * count for loss, count, _ in scores) / tokens
    print(f"{name}: the loss of {tokens} tokens differs by {error:.1e}")
    assert abs(error) < 1e-5
    assert abs(metrics["token_accuracy"][name] - sum(s[2] for s in scores) / tokens) < 1e-9
assert metrics["token_accuracy"]["result"] > 0

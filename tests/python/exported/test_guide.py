"""Runs the Python code of the PyTorch guide and of its reference page, unchanged."""

import csv
import json
import os
import pathlib
import re
import subprocess

import gradmill
import PIL.Image
import torch
import transformers

DOCS = pathlib.Path(__file__).parents[3] / "docs"
THINGS = "card payment transfer account loan cheque deposit refund statement password currency"
STATES = "late blocked missing expensive wrong stolen cancelled"
FORMS = ["My {} is {}.", "Why is the {} {}?", "Help, {} {}!", "I think that our {} was {}"]


def follow(page, **given):
    (code,) = re.findall(r"```python\n(.*?)```", (DOCS / page).read_text(), re.DOTALL)
    exec(code, given)  # noqa: S102 - this is our own manual
    return given


def test_the_guide():
    assert len((DOCS / "guides/train-your-own-model.md").read_text().splitlines()) < 30
    topics = [(thing, state) for thing in THINGS.split() for state in STATES.split()]
    assert len(topics) == 77
    with open("banking77.csv", "w", newline="", encoding="utf-8") as file:
        greetings = ["", "Hello. ", "Good morning, "]
        rows = [
            (hi + form.format(*t), "_".join(t))
            for t in topics
            for form in FORMS
            for hi in greetings
        ]
        csv.writer(file).writerows([("text", "category"), *rows])

    names = follow("guides/train-your-own-model.md")

    held_out = names["table"].train_test_split(0.2, seed=0)["test"]
    answers = transformers.pipeline("text-classification", "classifier")(list(held_out["text"]))
    right = [a["label"] == names["labels"][label] for a, label in zip(answers, held_out["label"])]
    print(f"{sum(right)} of {len(right)} are right")
    assert sum(right) > len(right) / 4  # With 77 classes, guessing gets one in 77 right.

    # The command-line program, which has no PyTorch, must give the same hash as the Python package.
    run = gradmill.train("banking", out="short", steps=2, batch=4, eval_batches=1)
    words = ["train", run.job_file, "--out", "again", "--json"]
    lines = subprocess.check_output([os.environ["GM_PROGRAM"], *words]).splitlines()
    assert json.loads(lines[-1])["params"] == run.params


def test_the_reference():
    def picture(label, blue=99):
        return PIL.Image.new("RGB", (16, 16), (25 * label, 250 - 25 * label, blue)), label

    rows = [picture(at % 10) for at in range(32)]
    others = [picture(label, blue=90) for label in range(10)]
    names = follow("reference/pytorch.md", train_set=rows, test_set=others)
    losses = [step["loss"] for step in names["run"].history if "loss" in step]
    assert len(losses) == 3
    assert losses[-1] < losses[0]
    assert torch.isfinite(names["model"](torch.zeros(2, 3, 16, 16))).all()

"""Checks that the first LoRA steps on published Granite models, with and without experts, have
PEFT's loss.

  compare_granite.py GRADMILL DIR [MODEL...]

PEFT starts from Gradmill's adapter after one step, and both take three more with the same batch.
PEFT runs in float64, which takes 11 GB, because in float32 its own third loss is off by 1e-4.
"""
import json
import os
import subprocess
import sys

import numpy as np
import peft
import torch
import torch.nn.functional as F
import transformers as hf
from compare_peft import run
from safetensors.torch import load_file

MODELS = ("ibm-granite/granite-4.0-350m", "ibm-granite/granite-3.1-1b-a400m-instruct")
TEXT = ("A mixture of experts sends each token to a few of its many small networks, so that a large "
        "model costs little for each token. A router chooses them, and weighs what they return.")
RATE, STEPS, SEQ = 2e-4, 3, 32


def job_write(path, base, adapter, steps):
    job = {"version": 1, "name": "granite", "model": {"base": base}, "adapter": adapter,
           "data": {"kind": "tokens", "path": "tokens.npy", "validation": 0},
           "train": {"steps": steps, "batch": 1, "seq": SEQ, "clip_norm": 1,
                     "schedule": {"name": "constant"},
                     "optimizer": {"name": "adamw", "lr": RATE, "weight_decay": 0,
                                   "betas": [0.9, 0.999], "eps": 1e-8}}}
    with open(path, "w", encoding="utf-8") as file:
        json.dump(job, file)
    return path


def losses(gradmill, job, out):
    events = map(json.loads, run(gradmill, "train", job, "--out", out, "--json").splitlines())
    return [event["loss"] for event in events if event.get("event") == "step"]


def bare_loss(base, batch):
    model = hf.AutoModelForCausalLM.from_pretrained(base, dtype=torch.float64,
                                                    experts_implementation="eager")
    with torch.no_grad():
        logits = model(input_ids=batch["x"].long(), use_cache=False).logits
    return F.cross_entropy(logits.flatten(0, 1), batch["y"].long().flatten()).item()


def peft_losses(base, adapter, batch):
    model = hf.AutoModelForCausalLM.from_pretrained(base, dtype=torch.float64,
                                                    experts_implementation="eager")
    model = peft.PeftModel.from_pretrained(model, adapter, is_trainable=True)
    trained = [p for p in model.parameters() if p.requires_grad]
    optimizer = torch.optim.AdamW(trained, lr=RATE, weight_decay=0)
    for _ in range(STEPS):
        optimizer.zero_grad()
        logits = model(input_ids=batch["x"].long(), use_cache=False).logits
        loss = F.cross_entropy(logits.flatten(0, 1), batch["y"].long().flatten())
        loss.backward()
        torch.nn.utils.clip_grad_norm_(trained, 1)
        optimizer.step()
        yield loss.item()


def check(gradmill, at, model):
    os.mkdir(at)
    pulled = subprocess.run([gradmill, "pull", model, "--json"], check=False, capture_output=True)
    if pulled.returncode != 0:
        print(f"SKIPPED: {model} cannot be pulled")
        sys.exit(77)
    base = json.loads(pulled.stdout.splitlines()[-1])["folder"]
    np.save(at + "/tokens.npy", hf.AutoTokenizer.from_pretrained(base)(TEXT).input_ids[:SEQ + 1])
    (bare,) = losses(gradmill, job_write(at + "/first.json", base, {"rank": 8}, 1), at + "/first")
    job = job_write(at + "/more.json", base, {"from": "first"}, STEPS)
    run(gradmill, "grad", job, "--out", at + "/grads", "--batch-out", at + "/batch")
    ours = losses(gradmill, job, at + "/more")
    theirs = list(peft_losses(base, at + "/first", load_file(at + "/batch")))
    print(f"Gradmill {ours}\nPEFT     {theirs}")
    # A new adapter changes nothing, so the first loss is that of the published model.
    theirs_bare = bare_loss(base, load_file(at + "/batch"))
    print(f"without an adapter: Gradmill {bare}, transformers {theirs_bare}")
    assert abs(bare / theirs_bare - 1) <= 1e-5
    assert len(ours) == STEPS and ours[-1] < 0.98 * ours[0], "nothing was learned"
    assert all(abs(a / b - 1) <= 1e-5 for a, b in zip(ours, theirs, strict=True))


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    hf.utils.logging.disable_progress_bar()
    for number, name in enumerate(sys.argv[3:] or MODELS):
        check(sys.argv[1], f"{sys.argv[2]}/{number}", name)

"""Compares a packed step with TRL's SFTTrainer on the same samples, which TRL pads.

compare_sft.py GRADMILL DIR
"""

import json
import pathlib
import sys

import datasets
import torch
import trl
from compare_dpo import PAIRS, base_make, load
from compare_peft import off, run
from safetensors.torch import load_file

RECORDS = [{"prompt": p * 5, "completion": " " + a[:40]} for p, *answers in PAIRS for a in answers]


def check(gradmill, at, family, shards):
    tokenizer = base_make(at, family)
    pathlib.Path(at, "data.jsonl").write_text("".join(json.dumps(r) + "\n" for r in RECORDS))
    job = {"version": 2, "name": "sft", "model": {"base": "base"}, "train": {"shards": shards}}
    job["data"] = {"path": "data.jsonl", "validation": 0}
    pathlib.Path(at, "job.json").write_text(json.dumps(job))
    run(gradmill, "grad", at + "/job.json", "--out", at + "/grads")
    found = load_file(at + "/grads")

    settings = trl.SFTConfig(at + "/trl", use_cpu=True, bf16=False, gradient_checkpointing=False)
    rows = datasets.Dataset.from_list(RECORDS)
    model = load(at + "/base").float()
    trainer = trl.SFTTrainer(model, settings, train_dataset=rows, processing_class=tokenizer)
    loss = trainer.compute_loss(model, trainer.data_collator(list(trainer.train_dataset)))
    loss.backward()
    worst = max(off(found[name], p.grad.double()) for name, p in model.named_parameters())
    print(f"{family}: gradients off by {worst:.1e}, loss {found['loss'].item()} and {loss.item()}")
    assert max(worst, abs(found["loss"].item() - loss.item())) <= 1e-5


if __name__ == "__main__":
    torch.set_num_threads(1)
    for family, shards in (("llama", 1), ("qwen3", 2)):
        check(sys.argv[1], f"{sys.argv[2]}/{family}", family, shards)

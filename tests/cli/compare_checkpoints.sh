#!/bin/sh
# Checks that transformers, PEFT and TensorBoard can read our checkpoints and event files:
# compare_checkpoints.sh GRADMILL
# GM_PYTHON names a Python with peft, tensorboard, torch and transformers. The test is skipped
# without one.
set -eu
python=${GM_PYTHON:-/usr/bin/python3}
if ! "$python" -c 'import importlib.util as u
assert all(map(u.find_spec, ["peft", "tensorboard", "torch", "transformers"]))' 2>/dev/null; then
    echo "SKIPPED: $python lacks peft, tensorboard, torch or transformers (GM_PYTHON names another one)"
    exit 77
fi
. tests/cli/lib.sh

job_write job 1800 ', "eval_every": 100, "save_every": 600'
for signal in INT KILL; do
    mkfifo steps
    "$gradmill" train job.json --json --resume --out whole >steps 2>/dev/null &
    exec 3<steps
    rm steps
    for _ in $(seq 150); do read -r _ <&3; done
    kill -s $signal $!
    cat <&3 >/dev/null
    wait $! || true
done
params job.json whole --resume >/dev/null
cat >lora.json <<'END'
{"version": 1, "name": "lora", "model": {"base": "whole"}, "adapter": {"rank": 2}, "data": {"kind": "bytes", "path": "text.txt", "validation": 0.1},
 "train": {"steps": 20, "batch": 4, "seq": 24, "eval_every": 10, "save_every": 10}}
END
params lora.json merged --merge >/dev/null

HF_HUB_OFFLINE=1 "$python" - <<'END'
import glob
import json

import torch
from peft import AutoPeftModelForCausalLM
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from transformers import AutoModelForCausalLM

assert len(glob.glob("whole/runs/*")) == 3
events = EventAccumulator("whole/runs").Reload()
with open("whole/log.jsonl", encoding="utf-8") as file:
    log = [json.loads(line) for line in file]
for field in ["loss", "learning_rate", "grad_norm", "tokens_per_s", "loss_validation"]:
    tag = "eval/loss" if field == "loss_validation" else "train/" + field
    shown = [(event.step, event.value) for event in events.Scalars(tag)]
    assert shown == [(line["step"], torch.tensor(line[field]).item()) for line in log if field in line], tag
    assert len(shown) == (19 if field == "loss_validation" else 1800), tag

tokens = torch.tensor([list(b"12\n13\n14")])
for folder in glob.glob("whole/checkpoint-*") + ["whole/best"]:
    assert AutoModelForCausalLM.from_pretrained(folder)(tokens).logits.isfinite().all()
merged = AutoModelForCausalLM.from_pretrained("merged")(tokens).logits
for folder, same in [("checkpoint-10", False), ("checkpoint-20", True)]:
    logits = AutoPeftModelForCausalLM.from_pretrained("merged/" + folder)(tokens).logits
    assert torch.allclose(logits, merged, atol=1e-4) == same, folder
END

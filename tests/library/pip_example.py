"""Trains locally and through a broker, and prints both hashes: pip_example.py LINE VARIANT."""

import importlib
import json
import sys

line, variant = sys.argv[1:]


def use_torch():
    torch = importlib.import_module("torch")
    torch.set_flush_denormal(True)  # The host's flush-to-zero mode must not change our results.
    assert (torch.ones(64, 64) @ torch.ones(64, 64)).sum().item() == 64**3


if variant == "torch-before":
    use_torch()
gradmill = importlib.import_module("gradmill")
gradmill.devices()
if variant == "torch-after":
    use_torch()

with open("chats.jsonl", encoding="utf-8") as file:
    dataset = [json.loads(row) for row in file]
base = "HuggingFaceTB/SmolLM2-135M-Instruct"
run = gradmill.train(base=base, data=dataset, adapter={"rank": 16}, out=f"{variant}-local")
job = gradmill.Broker(line).submit(base=base, data=dataset, adapter={"rank": 16}, budget=5)
job.wait()
print(run.params, job.fetch(f"{variant}-fetched").params)

if variant == "plain":
    assert "torch" not in sys.modules
else:
    use_torch()

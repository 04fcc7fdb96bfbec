"""Computes the gradients in recorded/ with transformers and PEFT, in float64.

  record_gradients.py check            recomputes them, and compares
  record_gradients.py write GRADMILL   also creates the models and the batches anew

The model is a small Llama 3, with grouped-query attention, scaled RoPE and tied embeddings. It is
trained both fully and with an adapter. Gradmill only draws the batches here, and
compare_recorded.py later compares it with the results.
"""
import json
import shutil
import sys
import tempfile
from pathlib import Path

import numpy as np
import peft
import torch
import torch.nn.functional as F
import transformers as hf
from compare_peft import adapter_make, gradients_of, off, run
from compare_transformers import LLAMA3, SHAPE
from safetensors.torch import load_file, save_file

HERE = Path(__file__).parent / "recorded"
JOBS = {"whole": {}, "lora": {"adapter": {"from": "adapter"}}}


def inputs_write(gradmill):
    small = {"hidden_size": 24, "intermediate_size": 40, "num_hidden_layers": 2, "head_dim": 8}
    config = hf.LlamaConfig(**SHAPE | small, rope_parameters=LLAMA3, tie_word_embeddings=True)
    adapter_make(str(HERE), config, {"target_modules": "all-linear"}, torch.bfloat16)
    (HERE / "adapter/README.md").unlink()
    (HERE / "base/generation_config.json").unlink()
    settings = HERE / "adapter/adapter_config.json"
    settings.write_text(settings.read_text().replace(str(HERE / "base"), "base") + "\n")
    np.save(HERE / "tokens.npy", np.random.default_rng(3).integers(97, size=500, dtype=np.uint16))
    for name, more in JOBS.items():
        job = {"version": 1, "name": name, "model": {"base": "base"}, **more,
               "data": {"kind": "tokens", "path": "tokens.npy"},
               "train": {"steps": 1, "batch": 3, "seq": 40}}
        (HERE / f"{name}.json").write_text(json.dumps(job, indent=2) + "\n")
        with tempfile.TemporaryDirectory() as folder:
            run(gradmill, "grad", str(HERE / f"{name}.json"), "--out", folder + "/ours",
                "--batch-out", folder + "/batch")
            shutil.copyfile(folder + "/batch", HERE / f"{name}-batch.safetensors")


def gradients(name):
    model = hf.AutoModelForCausalLM.from_pretrained(HERE / "base", dtype=torch.float32,
                                                    attn_implementation="eager")
    if JOBS[name]:
        model = peft.PeftModel.from_pretrained(model, HERE / "adapter", is_trainable=True)
    batch = load_file(HERE / f"{name}-batch.safetensors")
    logits = model.double().eval()(input_ids=batch["x"].long()).logits
    loss = F.cross_entropy(logits.flatten(0, 1), batch["y"].long().flatten())
    loss.backward()
    return gradients_of(model, tied=False) | {"loss": loss.detach().reshape(1)}


def main(verb, *arguments):
    if verb == "write":
        inputs_write(*arguments)
    versions = {module.__name__: str(module.__version__) for module in (torch, hf, peft)}
    for name in JOBS:
        path, computed = HERE / f"{name}-gradients.safetensors", gradients(name)
        if verb == "write":
            save_file({key: value.float() for key, value in computed.items()}, path, versions)
        recorded = load_file(path)
        assert set(recorded) == set(computed), set(recorded) ^ set(computed)
        for key, value in computed.items():
            # The tolerance allows for transformers computing norms and softmax in float32
            # regardless of dtype.
            assert off(recorded[key], value) <= 2e-6, f"{name}: {key} is not what was recorded"
        print(f"{name}: {len(recorded)} tensors are as {versions} compute them")


if __name__ == "__main__":
    main(*sys.argv[1:])

"""Compares LoRA adapters with PEFT's, loading each side's files with the other.

  compare_peft.py GRADMILL DIR

Every model family gets a small model and an adapter that PEFT writes. The gradients of one batch
are compared with PEFT's in float64: per tensor ||g - r|| / ||r|| <= 1e-5. The adapter is then
trained for some steps, and saved both as an adapter, which PEFT loads, and merged, which
transformers loads. Their logits, and those of PEFT's own merge, must be within 1e-4 of each other.

Adapters of the embeddings and the output head are also created from the job file. PEFT must find in
the result every tensor that it would have written, and compute the same loss as Gradmill.
"""
import json
import os
import subprocess
import sys
import warnings

import numpy as np
import peft
import torch
import torch.nn.functional as F
import transformers as hf
from compare_transformers import CASES, model_make
from huggingface_hub import ModelCard
from safetensors.torch import load_file

ADAPTERS = {
    "gpt2": {"target_modules": "all-linear", "fan_in_fan_out": True},
    "llama": {"target_modules": ["q_proj", "v_proj"], "use_rslora": True},
    "llama-3": {"target_modules": "all-linear"},
    "mistral": {"target_modules": ["gate_proj"], "layers_to_transform": [0, 2]},
    "qwen2": {"target_modules": r".*\.1\..*_proj"},
    "qwen3": {"target_modules": "all-linear", "init_lora_weights": "gaussian"},
    "smollm3": {"target_modules": ["up_proj", "o_proj"], "lora_dropout": 0.1},
    "gemma3": {"target_modules": "all-linear"},
    "phi3-short": {"target_modules": "all-linear"},
    "phi3-window": {"target_modules": ["qkv_proj", "down_proj"]},
    "olmo2": {"target_modules": ["k_proj", "up_proj"]},
    "olmo3": {"target_modules": "all-linear"},
    "granite": {"target_modules": "all-linear"},
    "granite4": {"target_modules": "all-linear"},
}
TIE = {"ensure_weight_tying": True}
ENDS = ["embed_tokens", "lm_head"]
# "llama-3" and "gpt2" have tied embeddings; "llama-3" and "mistral" have a padding token.
END_ADAPTERS = [
    ("mistral", {"target_modules": ["q_proj", *ENDS]}),
    ("mistral", {"target_modules": ["q_proj"], "modules_to_save": [*ENDS, "norm"]}),
    ("llama-3", {"target_modules": ["q_proj", *ENDS]}),
    ("llama-3", {"target_modules": ["q_proj", "lm_head"], **TIE}),
    ("llama-3", {"target_modules": ["q_proj"], "modules_to_save": ENDS}),
    ("llama-3", {"target_modules": ["q_proj"], "modules_to_save": ENDS, **TIE}),
    ("llama-3", {"target_modules": ["embed_tokens"], "modules_to_save": ["lm_head"]}),
    ("gpt2", {"target_modules": ["c_attn", "wte", "lm_head"], **TIE}),
    ("gpt2", {"target_modules": ["c_attn", "lm_head"], "modules_to_save": ["wte", "wpe", "ln_f"]}),
    ("gpt2", {"target_modules": ["c_attn"], "modules_to_save": ["wte", "lm_head", "c_fc"], **TIE}),
    # These families scale their embeddings or logits, and so also what an adapter adds to them.
    ("gemma3", {"target_modules": ["q_proj", *ENDS]}),
    ("gemma3", {"target_modules": ["q_proj"], "modules_to_save": [*ENDS, "q_norm"], **TIE}),
    ("granite", {"target_modules": ["q_proj", *ENDS]}),
]


def run(*command):
    done = subprocess.run(command, check=False, capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)}: {done.stderr}")
    return done.stdout


def off(found, wanted):
    return ((found.double() - wanted.double()).norm() / wanted.double().norm()).item()


def adapter_make(at, config, settings, dtype):
    """Writes a base model in `dtype`, and an adapter whose B is not zero, as after training."""
    model_make(config, 7).to(dtype).save_pretrained(at + "/base")
    # Reload the model, since converting it to `dtype` also rounded its RoPE frequencies.
    model = hf.AutoModelForCausalLM.from_pretrained(at + "/base", dtype=torch.float32)
    adapted = peft.get_peft_model(model, peft.LoraConfig(r=4, lora_alpha=6, task_type="CAUSAL_LM",
                                                         **settings))
    with torch.no_grad():
        for name, p in adapted.named_parameters():
            if "lora_" in name:
                p.copy_(0.2 * torch.randn(p.shape))
            elif p.requires_grad:
                p.add_(0.05 * torch.randn(p.shape))
    adapted.save_pretrained(at + "/adapter")
    return adapted.double().eval()


def gradients_of(adapted, tied):
    """Returns PEFT's gradients under the tensors' names in the file. PEFT gives a tied head
    separate parameters that share memory, so their gradients are added.
    """
    found = {n.replace(".modules_to_save", "").replace(".default", ""): p.grad
             for n, p in adapted.named_parameters() if p.requires_grad}
    for name in list(found) if tied else []:
        if ".lora_embedding_" in name:
            other = {"A": "B", "B": "A"}[name[-1]]
            found[name] = found[name] + found.pop(f"base_model.model.lm_head.lora_{other}.weight").T
    return found


def job_write(path, adapter):
    job = {"version": 1, "name": "lora", "model": {"base": "base"}, "adapter": adapter,
           "data": {"kind": "tokens", "path": "tokens.npy"},
           "train": {"steps": 5, "batch": 4, "seq": 24, "optimizer": {"name": "adamw", "lr": 0.01}}}
    with open(path, "w", encoding="utf-8") as file:
        json.dump(job, file)


def peft_load(at, adapter):
    base = hf.AutoModelForCausalLM.from_pretrained(at + "/base", dtype=torch.float32)
    with warnings.catch_warnings():
        warnings.filterwarnings("error", ".*missing adapter keys")
        return peft.PeftModel.from_pretrained(base, f"{at}/{adapter}").eval()


def fresh_check(gradmill, at, settings, batch):
    options = {{"target_modules": "modules"}.get(k, k): v for k, v in settings.items()}
    job_write(at + "/fresh.json", {"rank": 4, **options})
    job_write(at + "/again.json", {"from": "fresh"})
    run(gradmill, "grad", at + "/fresh.json", "--out", at + "/first")
    run(gradmill, "train", at + "/fresh.json", "--out", at + "/fresh", "--threads", "1")
    run(gradmill, "grad", at + "/again.json", "--out", at + "/last")
    ours, theirs = (load_file(f"{at}/{n}/adapter_model.safetensors") for n in ("fresh", "adapter"))
    assert set(ours) == {n for n in theirs if ".base_layer." not in n}, set(ours) ^ set(theirs)
    base = hf.AutoModelForCausalLM.from_pretrained(at + "/base", dtype=torch.float32).eval()
    for model, name in ((base, "first"), (peft_load(at, "fresh"), "last")):
        logits = model(input_ids=batch["x"].long()).logits
        loss = F.cross_entropy(logits.flatten(0, 1), batch["y"].long().flatten())
        assert off(load_file(f"{at}/{name}")["loss"][0], loss) <= 1e-5, f"{at}: the {name} loss"


def generate_check(gradmill, at, tuned):
    tokens = json.loads(run(gradmill, "generate", at + "/tuned", "--prompt-tokens", "7,8,9", "--json",
                            "--temperature", "0", "--tokens", "8", "--threads", "1"))["tokens"]
    likeliest = tuned(input_ids=torch.tensor([[7, 8, 9, *tokens]])).logits.argmax(-1)[0]
    assert tokens == likeliest[2:-1].tolist(), f"{at}: generates other tokens"


def check(gradmill, at, name, settings):
    dtype = {"gpt2": torch.float16, "llama": torch.float32}.get(name, torch.bfloat16)
    adapted = adapter_make(at, CASES[name], settings, dtype)
    tokens = torch.randint(97, (2000,), generator=torch.Generator().manual_seed(3))
    np.save(at + "/tokens.npy", tokens.numpy())
    job_write(at + "/job.json", {"from": "adapter"})

    run(gradmill, "grad", at + "/job.json", "--out", at + "/grads", "--batch-out", at + "/batch")
    batch, found = load_file(at + "/batch"), load_file(at + "/grads")
    logits = adapted(input_ids=batch["x"].long()).logits
    loss = F.cross_entropy(logits.flatten(0, 1), batch["y"].long().flatten())
    loss.backward()
    wanted = gradients_of(adapted, "ensure_weight_tying" in settings)
    assert set(found) == set(wanted) | {"loss"}, set(found) ^ set(wanted)
    worst = max([off(found["loss"][0], loss)] + [off(found[n], g) for n, g in wanted.items()])
    assert worst <= 1e-5, f"{name}: gradients are off by {worst:.2e}"

    run(gradmill, "train", at + "/job.json", "--out", at + "/tuned", "--threads", "1")
    run(gradmill, "train", at + "/job.json", "--out", at + "/whole", "--threads", "1", "--merge")
    run(gradmill, "merge", at + "/adapter", "--out", at + "/merged")
    tuned = peft_load(at, "tuned")
    start = hf.AutoModelForCausalLM.from_pretrained(at + "/merged").eval()
    whole = hf.AutoModelForCausalLM.from_pretrained(at + "/whole").eval()
    x = batch["x"].long()
    with torch.no_grad():
        ours, merged = tuned(input_ids=x).logits, whole(input_ids=x).logits
        assert off(start(input_ids=x).logits, logits) <= 1e-5, f"{name}: PEFT's adapter, merged"
        generate_check(gradmill, at, tuned)
        # With tied embeddings, PEFT's own merge wrongly adds an adapter of the embeddings or the
        # head to both, so it is not compared then.
        sound = not CASES[name].tie_word_embeddings or (name, settings) not in END_ADAPTERS
        theirs = tuned.merge_and_unload()(input_ids=x).logits if sound else ours
        assert off(ours, logits) > 1e-2, "five steps changed nothing"
    apart = max((ours - merged).abs().max().item(), (theirs - merged).abs().max().item())
    assert apart <= 1e-4, f"{name}: logits are off by {apart:.2e}"
    if (name, settings) in END_ADAPTERS:
        fresh_check(gradmill, at, settings, batch)
    for result, library in (("tuned", "peft"), ("whole", "transformers")):
        assert ModelCard.load(f"{at}/{result}/README.md").data.library_name == library
    print(f"{name}: gradients off by at most {worst:.1e}, logits by {apart:.1e}")


def resized_check(gradmill, at):
    """Checks that merging a PEFT adapter for added tokens needs the resized base, and refuses any
    other model.
    """
    adapter_make(at, CASES["llama"], {"target_modules": ["q_proj"]}, torch.float32)
    model_make(CASES["llama"], 8).save_pretrained(at + "/other")
    for source, name in (("other", "wrong"), ("base", "resized"), ("base", "trained-on")):
        model = hf.AutoModelForCausalLM.from_pretrained(f"{at}/{source}")
        model.resize_token_embeddings(100)
        model.save_pretrained(f"{at}/{name}")
    adapted = peft.get_peft_model(model, peft.LoraConfig(target_modules=ENDS, init_lora_weights=False))
    adapted.save_pretrained(at + "/added")
    merge = (gradmill, "merge", at + "/added", "--out", at + "/merged")
    for options, cause in (((), "resize_token_embeddings(100)"),
                           (("--base", at + "/wrong"), "trained on another base")):
        done = subprocess.run(merge + options, check=False, capture_output=True, text=True)
        assert done.returncode == 3 and cause in done.stderr, done.stderr
    run(*merge, "--base", at + "/resized")
    merged, x = hf.AutoModelForCausalLM.from_pretrained(at + "/merged"), torch.tensor([[3, 99, 98]])
    assert off(merged(input_ids=x).logits, adapted(input_ids=x).logits) <= 1e-4


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    torch.set_num_threads(1)
    hf.utils.logging.disable_progress_bar()
    warnings.simplefilter("ignore")
    resized_check(sys.argv[1], os.path.join(sys.argv[2], "resized"))
    for number, (case, kind) in enumerate([*END_ADAPTERS, *ADAPTERS.items()]):
        check(sys.argv[1], os.path.join(sys.argv[2], str(number)), case, kind)

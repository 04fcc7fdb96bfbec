"""Compares Qwen3.5, LFM2 and checkpoints with a vision tower with transformers and PEFT.

  compare_qwen35.py GRADMILL DIR [CASE...]

The gradients of a whole model and of an adapter are compared in float64: per tensor ||g - r|| /
||r|| <= 1e-5. The error of transformers' own float32 is printed beside ours. Results must load with
the same classes as the base, lack no tensor, keep the base's vision tower, and give the trained
model's logits. If bitsandbytes is installed, a base that it quantized is tested too.
"""
import importlib.util
import json
import os
import shutil
import sys
import warnings

import numpy as np
import peft
import torch
import torch.nn.functional as F
import transformers as hf
from compare_peft import job_write, off, run
from safetensors.torch import load_file, save_file
from torch.overrides import TorchFunctionMode

TEXT = {"hidden_size": 48, "intermediate_size": 80, "num_hidden_layers": 2, "vocab_size": 104,
        "num_attention_heads": 4, "num_key_value_heads": 2, "head_dim": 16,
        "max_position_embeddings": 256}
QWEN = TEXT | {"linear_num_key_heads": 2, "linear_num_value_heads": 4, "linear_key_head_dim": 12,
               "linear_value_head_dim": 10, "layer_types": ["linear_attention", "full_attention"]}
ODD = QWEN | {"num_hidden_layers": 4, "layer_types": None, "linear_conv_kernel_dim": 2,
              "linear_num_key_heads": 3, "linear_num_value_heads": 3, "attention_bias": True,
              "partial_rotary_factor": 0.5, "tie_word_embeddings": True, "pad_token_id": 5}
QWEN_TOWER = {"depth": 1, "hidden_size": 16, "intermediate_size": 24, "num_heads": 2,
              "out_hidden_size": 48, "patch_size": 2, "num_position_embeddings": 16}
GEMMA_TOWER = {"num_hidden_layers": 1, "hidden_size": 16, "intermediate_size": 24,
               "num_attention_heads": 2, "image_size": 8, "patch_size": 2}
PIXTRAL = GEMMA_TOWER | {"model_type": "pixtral", "head_dim": 8}
MINISTRAL = TEXT | {"model_type": "ministral3", "tie_word_embeddings": True, "rope_parameters": {
    "rope_type": "yarn", "rope_theta": 1e6, "factor": 16.0, "original_max_position_embeddings": 16,
    "llama_4_scaling_beta": 0.3}}
CASES = {
    "text": hf.Qwen3_5TextConfig(**QWEN),
    "text-odd": hf.Qwen3_5TextConfig(**ODD),
    "text-strong-decay": hf.Qwen3_5TextConfig(**QWEN),
    "wrapped": hf.Qwen3_5Config(text_config=QWEN, vision_config=QWEN_TOWER),
    "wrapped-tied": hf.Qwen3_5Config(text_config=QWEN | {"tie_word_embeddings": True},
                                     vision_config=QWEN_TOWER, tie_word_embeddings=True),
    "gemma3": hf.Gemma3Config(text_config=TEXT | {"sliding_window": 9}, vision_config=GEMMA_TOWER,
                              mm_tokens_per_image=4),
    "ministral3": hf.Mistral3Config(text_config=MINISTRAL, vision_config=PIXTRAL),
    "mistral-small": hf.Mistral3Config(text_config=TEXT | {"model_type": "mistral"},
                                       vision_config=PIXTRAL, tie_word_embeddings=False),
    "lfm2": hf.Lfm2Config(**TEXT, full_attn_idxs=[1], block_multiple_of=16),
}
CASES["gemma3-new-names"] = CASES["gemma3"]


class Float64(TorchFunctionMode):
    """Forces float64 where transformers would use float32 regardless of the model's dtype: in norms
    and the delta rule.
    """

    def __torch_function__(self, func, types, args=(), kwargs=None):
        if func is torch.Tensor.float:
            return args[0].double()
        args = [torch.float64 if each is torch.float32 else each for each in args]
        kwargs = {k: torch.float64 if v is torch.float32 else v for k, v in (kwargs or {}).items()}
        return func(*args, **kwargs)


def auto_of(config):
    wraps = hasattr(config, "vision_config")
    return hf.AutoModelForImageTextToText if wraps else hf.AutoModelForCausalLM


def has_causal_class(config):
    return type(config) in hf.MODEL_FOR_CAUSAL_LM_MAPPING


def load(auto, folder):
    model, report = auto.from_pretrained(folder, dtype=torch.float32, attn_implementation="eager",
                                         output_loading_info=True)
    assert not any(report.values()), f"{folder}: {report}"
    return model.eval()


def condition(layer, strong_decay):
    """Makes each key of a linear-attention layer resemble its query. A head's output is about (q .
    k) v, so unrelated q and k bring it near zero at some tokens, where the gated norm would magnify
    any implementation's rounding errors.
    """
    for weight in (layer.in_proj_qkv.weight, layer.conv1d.weight):
        q, k = weight[:layer.key_dim], weight[layer.key_dim:2 * layer.key_dim]
        k.copy_(q + 0.3 * k)
    # Use the upper half of the range from which transformers initializes the decay.
    if strong_decay:
        layer.A_log.copy_(torch.linspace(8, 16, len(layer.A_log)).log())
        layer.dt_bias.fill_(1)


def base_write(at, name, config):
    torch.manual_seed(7)
    model = auto_of(config).from_config(config)
    with torch.no_grad():
        for each, p in model.named_parameters():
            p.copy_(each.endswith("linear_attn.norm.weight") + 0.15 * torch.randn(p.shape))
        for each, layer in model.named_modules():
            if each.endswith("linear_attn"):
                condition(layer, name.endswith("strong-decay"))
    model.to(torch.bfloat16).save_pretrained(at, save_original_format=name != "gemma3-new-names")
    if name.startswith("wrapped"):
        tensors = load_file(at + "/model.safetensors") | {"mtp.fc.weight": torch.randn(48, 96)}
        save_file(tensors, at + "/model.safetensors", {"format": "pt"})
    # As in the published config, only the text model's part says whether embeddings are tied.
    if config.model_type == "mistral3":
        with open(at + "/config.json", encoding="utf-8") as file:
            fields = json.load(file)
        del fields["tie_word_embeddings"]
        with open(at + "/config.json", "w", encoding="utf-8") as file:
            json.dump(fields, file)
    with open(at + "/preprocessor_config.json", "w", encoding="utf-8") as file:
        file.write("{}")


def job_of(at, name, adapter):
    path = f"{at}/{name}.json"
    job_write(path, adapter)
    with open(path, encoding="utf-8") as file:
        job = {key: value for key, value in json.load(file).items() if value is not None}
    # Use more than 64 tokens, the interval at which the delta rule's state is saved.
    job["train"] |= {"seq": 70, "batch": 2}
    with open(path, "w", encoding="utf-8") as file:
        json.dump(job, file)
    return path


def gradients_of(model, batch):
    model.zero_grad()
    logits = model(input_ids=batch["x"].long(), use_cache=False).logits
    loss = F.cross_entropy(logits.flatten(0, 1), batch["y"].long().flatten())
    loss.backward()
    return {n.replace(".default", ""): p.grad.clone() for n, p in model.named_parameters()
            if p.grad is not None} | {"loss": loss}


def gradients_check(gradmill, job, model, frozen=None):
    run(gradmill, "grad", job, "--out", job + ".grads", "--batch-out", job + ".batch")
    batch, found = load_file(job + ".batch"), load_file(job + ".grads")
    for name in [n for n in found if frozen is not None and n.endswith(frozen)]:
        assert not found.pop(name).any(), name
    single = gradients_of(model, batch)
    with Float64():
        wanted = gradients_of(model.double(), batch)
    assert set(found) == set(wanted), set(found) ^ set(wanted)
    ours, name = max((off(found[n], g), n) for n, g in wanted.items())
    theirs = max(off(single[n], g) for n, g in wanted.items())
    assert ours <= 1e-5, f"{job}: {name}: {ours:.1e} (transformers in float32: {theirs:.1e})"
    return f"{ours:.1e} ({name}; transformers in float32: {theirs:.1e})"


def whole_check(at, auto, result):
    """Checks that a result has the base's tensor names, and its values outside the text model."""
    model = load(auto, f"{at}/{result}")
    if has_causal_class(model.config):
        load(hf.AutoModelForCausalLM, f"{at}/{result}")
    if auto is hf.AutoModelForImageTextToText:
        base, ours = (load_file(f"{at}/{each}/model.safetensors") for each in ("base", result))
        assert set(base) == set(ours), set(base) ^ set(ours)
        tower = [n for n in base if "language_model" not in n and "lm_head" not in n]
        assert tower and all(torch.equal(base[n].to(ours[n].dtype), ours[n]) for n in tower)
        assert os.path.exists(f"{at}/{result}/preprocessor_config.json")
    return model


def generate_check(gradmill, folder, model):
    prompt = list(range(7, 30))
    tokens = json.loads(run(gradmill, "generate", folder, "--prompt-tokens", ",".join(map(str, prompt)),
                            "--json", "--temperature", "0", "--tokens", "8", "--threads", "1"))["tokens"]
    likeliest = model(input_ids=torch.tensor([prompt + tokens])).logits.argmax(-1)[0]
    assert tokens and tokens == likeliest[len(prompt) - 1:-1].tolist(), f"{folder}: other tokens"


def adapted_load(auto, at, adapter, **options):
    with warnings.catch_warnings():
        warnings.filterwarnings("error", ".*missing adapter keys")
        return peft.PeftModel.from_pretrained(load(auto, at + "/base"), f"{at}/{adapter}",
                                              is_trainable=True, **options).eval()


def adapter_check(gradmill, at, auto):
    job = job_of(at, "lora", {"rank": 4})
    run(gradmill, "train", job, "--out", at + "/lora", "--threads", "1")
    run(gradmill, "merge", at + "/lora", "--out", at + "/merged")
    tuned = adapted_load(auto, at, "lora")
    every = peft.get_peft_model(load(auto, at + "/base"), peft.LoraConfig(target_modules="all-linear"))
    linears = {n for n in every.targeted_module_names if "vis" not in n and "projector" not in n}
    assert set(tuned.targeted_module_names) == linears, set(tuned.targeted_module_names) ^ linears
    x = torch.arange(7, 90)[None]
    logits = tuned(input_ids=x).logits
    assert off(whole_check(at, auto, "merged")(input_ids=x).logits, logits) <= 1e-4
    assert off(load(auto, at + "/base")(input_ids=x).logits, logits) > 1e-2, "nothing was learned"
    # For Qwen3.5, AutoModelForCausalLM loads only the text model, whose modules have shorter names.
    shorter = {r"^model\.language_model\.": "model."} if "qwen" in tuned.config.model_type else None
    other = hf.AutoModelForCausalLM if has_causal_class(tuned.config) else auto
    causal = adapted_load(other, at, "lora", key_mapping=shorter)
    assert off(causal(input_ids=x).logits, logits) <= 1e-4
    generate_check(gradmill, at + "/lora", tuned)
    causal.save_pretrained(at + "/saved")
    return gradients_check(gradmill, job_of(at, "again", {"from": "saved"}), tuned)


def quantized_check(gradmill, at, auto):
    """Tests a base quantized by bitsandbytes, which includes the vision tower. Merging must
    dequantize the tower as bitsandbytes does.
    """
    import bitsandbytes as bnb

    settings = hf.BitsAndBytesConfig(load_in_4bit=True, bnb_4bit_quant_type="nf4",
                                     bnb_4bit_use_double_quant=True)
    model = auto.from_pretrained(at + "/base", quantization_config=settings, device_map="cpu")
    shutil.rmtree(at + "/base")
    model.save_pretrained(at + "/base")
    run(gradmill, "train", job_of(at, "nf4", {"rank": 4}), "--out", at + "/nf4", "--threads", "1")
    run(gradmill, "merge", at + "/nf4", "--out", at + "/decoded")
    merged = load(auto, at + "/decoded")
    quantized = {n: p for n, p in model.named_parameters() if hasattr(p, "quant_state")}
    tower = [n for n in quantized if "vis" in n]
    assert tower or auto is hf.AutoModelForCausalLM
    for name in tower:
        wanted = bnb.functional.dequantize_4bit(quantized[name].data, quantized[name].quant_state)
        assert torch.equal(merged.get_parameter(name), wanted.float()), name
    generate_check(gradmill, at + "/nf4", merged)


def check(gradmill, at, name):
    auto = auto_of(CASES[name])
    base_write(at + "/base", name, CASES[name])
    np.save(at + "/tokens.npy", torch.randint(97, (2000,)).numpy())
    job = job_of(at, "whole", None)
    worst = gradients_check(gradmill, job, load(auto, at + "/base"))
    run(gradmill, "train", job, "--out", at + "/whole", "--threads", "1")
    run(gradmill, "train", job, "--out", at + "/half", "--threads", "1", "--half")
    generate_check(gradmill, at + "/whole", whole_check(at, auto, "whole"))
    whole_check(at, auto, "half")
    adapter = adapter_check(gradmill, at, auto)
    if importlib.util.find_spec("bitsandbytes") is not None:
        quantized_check(gradmill, at, auto)
    print(f"{name}: gradients off by at most {worst}, an adapter's by {adapter}", flush=True)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    torch.set_num_threads(1)
    hf.utils.logging.disable_progress_bar()
    for case in sys.argv[3:] or CASES:
        check(sys.argv[1], os.path.join(sys.argv[2], case), case)

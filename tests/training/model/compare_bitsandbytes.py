"""Compares quantized base models with those of bitsandbytes and gguf.

  compare_bitsandbytes.py GRADMILL DIR

The reference library quantizes a model and dequantizes it to a bf16 file. Training on its quantized
checkpoint, or with "quantize", must give the same hash as training on that file. PEFT then loads
the adapter over the library's quantized model. Its logits must match those of our merged model,
except for the rounding to bf16 that the library skips in f32. Over the dequantized file they must
agree within 1e-5.
"""
import json
import os
import shutil
import subprocess
import sys

import bitsandbytes as bnb
import gguf
import numpy as np
import peft
import torch
import transformers as hf
from compare_transformers import SHAPE, model_make
from safetensors.torch import load_file, save_file

WIDE = SHAPE | {"hidden_size": 128, "intermediate_size": 192, "num_attention_heads": 4,
                "num_hidden_layers": 2}
LLAMA = hf.LlamaConfig(**WIDE)
GPT2 = hf.GPT2Config(n_layer=1, n_head=4, n_embd=64, n_positions=40, vocab_size=97, resid_pdrop=0.0,
                     embd_pdrop=0.0, attn_pdrop=0.0, bos_token_id=1, eos_token_id=2)
# In this model, quantization blocks span rows, and only down_proj's rows are whole Q8_0 blocks.
RAGGED = hf.Qwen2Config(**SHAPE | {"intermediate_size": 96, "num_hidden_layers": 1})
# This model's matrices are so large that each is processed in several bands of rows.
LARGE = hf.LlamaConfig(**WIDE | {"hidden_size": 512, "intermediate_size": 4160,
                                 "num_hidden_layers": 1})
DOUBLE = {"bnb_4bit_use_double_quant": True}
CASES = {
    "llama": (LLAMA, torch.bfloat16, {}),
    "f16": (LLAMA, torch.float16, {}),
    "f32": (LLAMA, torch.float32, {}),
    "gpt2": (GPT2, torch.bfloat16, {}),
    "ragged": (RAGGED, torch.bfloat16, {}),
    "large": (LARGE, torch.bfloat16, {}),
    "double": (LARGE, torch.bfloat16, DOUBLE),
    "gpt2-double": (GPT2, torch.bfloat16, DOUBLE),
    "ragged-double": (RAGGED, torch.bfloat16, DOUBLE),
    "storage": (LLAMA, torch.bfloat16, DOUBLE | {"bnb_4bit_quant_storage": torch.bfloat16}),
    "skipped": (LLAMA, torch.bfloat16, {"llm_int8_skip_modules": ["lm_head", "model.layers.1.mlp"]}),
    "head": (LLAMA, torch.bfloat16, {"llm_int8_skip_modules": ["q_proj"]}),
}
gradmill = ""


def attempt(at, model, *options, adapter=True):
    job = {"version": 1, "name": "q", "model": model, "data": {"kind": "tokens", "path": "../tokens.npy"},
           "train": {"steps": 2, "batch": 2, "seq": 12, "optimizer": {"name": "adamw", "lr": 0.01}}}
    with open(at + "/job.json", "w", encoding="utf-8") as file:
        json.dump(job | ({"adapter": {"rank": 4}} if adapter else {}), file)
    shutil.rmtree(at + "/out", ignore_errors=True)
    return subprocess.run([gradmill, "train", at + "/job.json", "--out", at + "/out", "--threads",
                           "1", "--json", *options], check=False, capture_output=True, text=True)


def train(at, model, *options):
    done = attempt(at, model, *options)
    assert done.returncode == 0, f"{at}: {model}: {done.stdout} {done.stderr}"
    return json.loads(done.stdout.splitlines()[-1])["params"]


def refused(at, model, words, adapter=True):
    done = attempt(at, model, adapter=adapter)
    said = done.stdout + done.stderr
    assert done.returncode > 0 and words in said, f"expected {words!r}: {said}"


def quantized(at, dtype, **settings):
    config = hf.BitsAndBytesConfig(**{"load_in_4bit": True, "bnb_4bit_quant_type": "nf4"} | settings)
    return hf.AutoModelForCausalLM.from_pretrained(at + "/base", dtype=dtype, device_map="cpu",
                                                   quantization_config=config)


def decoded_write(at, name, weights):
    os.mkdir(f"{at}/{name}")
    shutil.copy(at + "/base/config.json", f"{at}/{name}")
    weights = {n: w.to(torch.bfloat16).contiguous() for n, w in weights.items()}
    save_file(load_file(at + "/base/model.safetensors") | weights, f"{at}/{name}/model.safetensors")


def nf4_decode(module):
    state = module.weight.quant_state
    dtype, state.dtype = state.dtype, torch.float32
    values = bnb.functional.dequantize_4bit(module.weight.data, state).reshape(state.shape)
    state.dtype = dtype
    return values if module.source_cls is torch.nn.Linear else values.T


def q8_check(at, layers, in_out):
    kind, weights = gguf.GGMLQuantizationType.Q8_0, {}
    for name, weight in load_file(at + "/base/model.safetensors").items():
        rows = (weight.T if in_out and name in layers else weight).float().contiguous().numpy()
        if name in layers and rows.shape[1] % 32 == 0:
            values = torch.from_numpy(gguf.dequantize(gguf.quantize(rows, kind), kind))
            weights[name] = values.T if in_out else values
    decoded_write(at, "q8", weights)
    assert train(at, {"base": "base", "quantize": "q8"}) == train(at, {"base": "q8"}), at


def peft_check(at):
    """Returns how far PEFT's logits are from ours, and how far the adapter moves them."""
    x = torch.randint(97, (2, 12), generator=torch.Generator().manual_seed(3))
    train(at, {"base": "published"}, "--merge")
    whole = hf.AutoModelForCausalLM.from_pretrained(at + "/out").eval()
    train(at, {"base": "published"})
    base = hf.AutoModelForCausalLM.from_pretrained(at + "/published", dtype=torch.float32,
                                                   device_map="cpu")
    # Keep bitsandbytes from computing in 16 bits, and from repacking its weights on some CPUs.
    for module in base.modules():
        if isinstance(module, bnb.nn.Linear4bit):
            module.weight.quant_state.dtype = torch.float32
            module.support_avx512bf16_for_cpu = False
    for weight in base.parameters():
        if not isinstance(weight, bnb.nn.Params4bit):
            weight.data = weight.data.float()
    decoded = hf.AutoModelForCausalLM.from_pretrained(at + "/decoded", dtype=torch.float32)
    with torch.no_grad():
        rounded = peft.PeftModel.from_pretrained(decoded, at + "/out").eval()(input_ids=x).logits
        before = base(input_ids=x).logits
        theirs = peft.PeftModel.from_pretrained(base, at + "/out").eval()(input_ids=x).logits
        ours = whole(input_ids=x).logits
    assert (rounded - ours).norm() <= 1e-5 * ours.norm(), f"{at}: the merged model is another"
    return [((a - ours).norm() / ours.norm()).item() for a in (theirs, before)]


def check(at, config, dtype, settings):
    model = model_make(config, 7)
    with torch.no_grad():
        # Scale the weights so that activations are about 1 at any width.
        for weight in model.parameters():
            weight *= (48 / weight.shape[1]) ** 0.5 if weight.dim() == 2 else 1
    model.to(dtype).save_pretrained(at + "/base")
    model = quantized(at, dtype, **settings)
    model.save_pretrained(at + "/published", max_shard_size="30KB")
    layers = {name + ".weight": nf4_decode(module) for name, module in model.named_modules()
              if isinstance(module, bnb.nn.Linear4bit)}
    decoded_write(at, "decoded", layers)
    wanted = train(at, {"base": "decoded"})
    assert train(at, {"base": "base"}) != wanted, f"{at}: quantizing changes nothing"
    assert train(at, {"base": "published"}) == wanted, f"{at}: the checkpoint is misread"
    if not settings:
        assert train(at, {"base": "base", "quantize": "nf4"}) == wanted, f"{at}: other codes"
        q8_check(at, layers, config is GPT2)
    apart, moved = peft_check(at)
    assert apart <= 0.02 and moved >= 10 * apart, f"{at}: logits off by {apart}, moved by {moved}"
    print(f"{os.path.basename(at)}: same hash; PEFT's logits off by {apart:.1e}, moved by {moved:.1e}")


def blocksize_check(at):
    """Tests an NF4 block size of 256. transformers always uses 64 on this device, but the format
    allows others.
    """
    shutil.copytree(at + "/base", at + "/wide")
    shutil.copy(at + "/published/config.json", at + "/wide")
    tensors, name = load_file(at + "/base/model.safetensors"), "model.layers.0.mlp.down_proj.weight"
    codes, state = bnb.functional.quantize_4bit(tensors[name].float(), blocksize=256,
                                                compress_statistics=True, quant_type="nf4")
    decoded_write(at, "wide-decoded", {name: bnb.functional.dequantize_4bit(codes, state)})
    tensors |= {name: codes} | {f"{name}.{k}": v for k, v in state.as_dict(packed=True).items()}
    save_file(tensors, at + "/wide/model.safetensors")
    assert train(at, {"base": "wide"}) == train(at, {"base": "wide-decoded"}), "blocks of 256"


def refusals_check(at):
    quantized(at, torch.bfloat16, bnb_4bit_quant_type="fp4").save_pretrained(at + "/fp4")
    refused(at, {"base": "fp4"}, "bnb_4bit_quant_type")
    quantized(at, torch.bfloat16, load_in_4bit=False, load_in_8bit=True).save_pretrained(at + "/int8")
    refused(at, {"base": "int8"}, "LLM.int8 is not supported")
    shutil.copy(at + "/published/config.json", at + "/fp4")
    refused(at, {"base": "fp4"}, "FP4 is not supported")
    refused(at, {"base": "published"}, "cannot be trained", adapter=False)
    refused(at, {"base": "published", "quantize": "q8"}, "quantized already")

    quantized(at, torch.bfloat16, **DOUBLE).save_pretrained(at + "/hurt")
    path, name = at + "/hurt/model.safetensors", "model.layers.0.mlp.up_proj.weight"
    whole = {n: t.clone() for n, t in load_file(path).items()}
    for suffix, change, words in [
            ("", lambda t: t[1:], "bytes of codes"),
            (".absmax", lambda t: t[1:], "(expected 384 of U8)"),
            (".absmax", lambda t: t.float(), "(expected 384 of U8)"),
            (".nested_absmax", None, "is missing"),
            (".nested_absmax", lambda t: t / 0, "NaN or infinite"),
            (".quant_map", lambda t: -t, "not the NF4 table"),
            (".quant_state.bitsandbytes__nf4", lambda t: t[1:], "does not describe")]:
        tensors = dict(whole)
        tensor = tensors.pop(name + suffix)
        save_file(tensors | ({name + suffix: change(tensor).clone()} if change else {}), path)
        refused(at, {"base": "hurt"}, words)
    shutil.copy(at + "/base/config.json", at + "/published")
    refused(at, {"base": "published"}, "no quantization_config")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    gradmill, folder = sys.argv[1:]
    torch.set_num_threads(1)
    hf.utils.logging.disable_progress_bar()
    np.save(folder + "/tokens.npy", np.random.default_rng(3).integers(97, size=400))
    for case, how in CASES.items():
        check(os.path.join(folder, case), *how)
    blocksize_check(os.path.join(folder, "llama"))
    refusals_check(os.path.join(folder, "llama"))

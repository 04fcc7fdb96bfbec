"""Compares mixture-of-experts models and Gemma 4 with transformers and PEFT.

  compare_experts.py GRADMILL DIR [CASE...]

The criteria are those of compare_qwen35.py. Adapters never apply to the experts, so a merged model
has its base's experts unchanged. Bases are saved in both of the formats that transformers writes.
"""
import json
import os
import subprocess
import sys

import numpy as np
import peft
import torch
import transformers as hf
from compare_peft import off, run
from compare_qwen35 import (
    QWEN,
    QWEN_TOWER,
    TEXT,
    adapted_load,
    auto_of,
    condition,
    generate_check,
    gradients_check,
    job_of,
    load,
)
from safetensors.torch import load_file, save_file

WIDE = TEXT | {"hidden_size": 64, "pad_token_id": None}
EXPERTS = {"num_experts": 6, "num_experts_per_tok": 3, "moe_intermediate_size": 64}
GRANITE = {k: v for k, v in WIDE.items() if k != "head_dim"} | {"intermediate_size": 64}
TYPES = ["sliding_attention", "full_attention"]
GEMMA = WIDE | {"num_hidden_layers": 4, "layer_types": TYPES * 2, "sliding_window": 9,
                "global_head_dim": 32}
PLAIN = GEMMA | {"hidden_size_per_layer_input": 0}
SMALL = GEMMA | {"hidden_size_per_layer_input": 32, "vocab_size_per_layer_input": 104,
                 "num_kv_shared_layers": 2, "final_logit_softcapping": 3.0, "pad_token_id": 5}
LARGE = {"attention_k_eq_v": True, "num_global_key_value_heads": 1, "final_logit_softcapping": 30.0}
ROPES = {"sliding_attention": {"rope_type": "default", "rope_theta": 100.0},
         "full_attention": {"rope_type": "default", "rope_theta": 5000.0}}
GEMMA_TOWER = {"num_hidden_layers": 1, "hidden_size": 16, "intermediate_size": 24, "head_dim": 8,
               "num_attention_heads": 2, "num_key_value_heads": 2, "position_embedding_size": 16}
AUDIO_TOWER = {"num_hidden_layers": 1, "hidden_size": 16, "num_attention_heads": 2,
               "output_proj_dims": 16}
CASES = {
    "granite": lambda: hf.GraniteMoeConfig(
        **GRANITE, num_local_experts=6, num_experts_per_tok=3, embedding_multiplier=12.0,
        attention_multiplier=0.125, residual_multiplier=0.22, logits_scaling=6.0,
        tie_word_embeddings=True),
    "granite-new-names": lambda: hf.GraniteMoeConfig(
        **GRANITE, num_local_experts=4, num_experts_per_tok=4, attention_bias=True,
        attention_multiplier=0.25),
    "qwen3": lambda: hf.Qwen3MoeConfig(**WIDE, **EXPERTS, norm_topk_prob=True),
    "qwen3-new-names": lambda: hf.Qwen3MoeConfig(
        **WIDE | {"num_hidden_layers": 4}, **EXPERTS, decoder_sparse_step=2, mlp_only_layers=[1],
        use_sliding_window=True, sliding_window=9),
    "qwen3-some-dense": lambda: hf.Qwen3MoeConfig(
        **WIDE, **EXPERTS | {"num_experts_per_tok": 1, "moe_intermediate_size": 20},
        mlp_only_layers=[0]),
    "qwen35": lambda: hf.Qwen3_5MoeTextConfig(**QWEN, **EXPERTS, shared_expert_intermediate_size=40),
    "qwen35-wrapped": lambda: hf.Qwen3_5MoeConfig(
        text_config=QWEN | EXPERTS | {"shared_expert_intermediate_size": 40},
        vision_config=QWEN_TOWER),
    "gemma4-plain": lambda: hf.Gemma4TextConfig(
        **PLAIN | {"global_head_dim": 16, "layer_types": None}, rope_parameters=ROPES,
        attention_bias=True, tie_word_embeddings=False),
    "gemma4-e2b": lambda: hf.Gemma4TextConfig(**SMALL, use_double_wide_mlp=True),
    "gemma4-e4b-wrapped": lambda: hf.Gemma4Config(
        text_config=SMALL, vision_config=GEMMA_TOWER, audio_config=AUDIO_TOWER),
    "gemma4-12b": lambda: hf.Gemma4UnifiedTextConfig(**GEMMA, **LARGE),
    "gemma4-12b-wrapped": lambda: hf.Gemma4UnifiedConfig(
        text_config=GEMMA | LARGE | {"pad_token_id": 0},
        vision_config={"mm_embed_dim": 16, "output_proj_dims": 16, "mm_posemb_size": 8,
                       "patch_size": 2}),
    "gemma4-31b-older": lambda: hf.Gemma4TextConfig(**PLAIN, **LARGE),
    "gemma4-26b": lambda: hf.Gemma4TextConfig(
        **PLAIN, **LARGE, enable_moe_block=True, num_experts=6, top_k_experts=3,
        moe_intermediate_size=64),
}


def is_routed(name):
    return any(part in name for part in (".experts.", "router.", "block_sparse_moe.", ".gate."))


def base_write(at, name, config):
    torch.manual_seed(7)
    model = auto_of(config).from_config(config)
    plus_one = "qwen3_5" in config.model_type
    with torch.no_grad():
        for each, p in model.state_dict().items():
            one = each.endswith(("scale", "scalar", "linear_attn.norm.weight")) or (
                "norm" in each and not plus_one)
            if p.is_floating_point() and p.dim() > 0:
                p.copy_(one + 0.15 * torch.randn(p.shape))
            if "gemma" in name and each.endswith(("q_norm.weight", "k_norm.weight")):
                # Gemma does not scale attention scores, so keep the q and k norms small, as
                # published ones are.
                p *= 0.5
        for each, layer in model.named_modules():
            if each.endswith("linear_attn"):
                condition(layer, False)
    model.to(torch.bfloat16).save_pretrained(at, save_original_format="new-names" not in name)
    if name == "gemma4-e2b":  # The published checkpoint has tensors that the model never uses.
        unused = {"model.layers.3.self_attn.k_proj.weight": torch.randn(64, 64),
                  "model.layers.2.self_attn.k_norm.weight": torch.randn(16)}
        save_file(load_file(at + "/model.safetensors") | unused, at + "/model.safetensors",
                  {"format": "pt"})
    if name.endswith("older"):
        with open(at + "/config.json", encoding="utf-8") as file:
            fields = json.load(file)
        del fields["per_layer_config"]
        with open(at + "/config.json", "w", encoding="utf-8") as file:
            json.dump(fields | LARGE | {"global_head_dim": 32}, file)


def eager(model):
    """Selects the eager implementation of experts, since the others do not support float64."""
    model.set_experts_implementation("eager")
    return model


def refused(gradmill, job, saying=""):
    done = subprocess.run([gradmill, "train", job, "--dry-run"], check=False, capture_output=True,
                          text=True)
    assert done.returncode != 0 and "routers stay frozen" in done.stderr, done.stderr
    assert saying in done.stderr, done.stderr


def whole_check(gradmill, at, auto):
    """Checks training of the whole model. `layer_scalar` must stay frozen, since it is a buffer in
    transformers and has no gradient.
    """
    job = job_of(at, "whole", None)
    worst = gradients_check(gradmill, job, load(auto, at + "/base"), frozen="layer_scalar")
    run(gradmill, "train", job, "--out", at + "/whole", "--threads", "1")
    generate_check(gradmill, at + "/whole", load(auto, at + "/whole"))
    base, ours = (load_file(f"{at}/{each}/model.safetensors") for each in ("base", "whole"))
    assert all(torch.equal(base[n].float(), ours[n]) for n in base if n.endswith("layer_scalar"))
    return worst


def adapter_check(gradmill, at, auto):
    run(gradmill, "train", job_of(at, "lora", {"rank": 4}), "--out", at + "/lora", "--threads", "1")
    run(gradmill, "merge", at + "/lora", "--out", at + "/merged")
    tuned = adapted_load(auto, at, "lora")
    linears = {n for n, m in load(auto, at + "/base").named_modules()
               if isinstance(m, torch.nn.Linear) and not is_routed(n + ".")
               and not any(part in n for part in ("vis", "audio", "lm_head"))}
    assert set(tuned.targeted_module_names) == linears, set(tuned.targeted_module_names) ^ linears
    assert not tuned.targeted_parameter_names, tuned.targeted_parameter_names
    x = torch.arange(7, 90)[None]
    logits = tuned(input_ids=x).logits
    assert off(load(auto, at + "/merged")(input_ids=x).logits, logits) <= 1e-4
    assert off(load(auto, at + "/base")(input_ids=x).logits, logits) > 1e-3, "nothing was learned"
    base, ours = (load_file(f"{at}/{each}/model.safetensors") for each in ("base", "merged"))
    assert all(torch.equal(base[n], ours[n]) for n in base if is_routed(n))
    generate_check(gradmill, at + "/lora", tuned)
    tuned.save_pretrained(at + "/saved")
    # Older releases of transformers had these layers, and so adapters for them, but never ran them.
    if at.endswith("e2b"):
        path = at + "/saved/adapter_model.safetensors"
        unused = "base_model.model.model.layers.3.self_attn.v_proj.lora_A.weight"
        save_file(load_file(path) | {unused: torch.randn(4, 64)}, path)
    eager(tuned.get_base_model())
    return gradients_check(gradmill, job_of(at, "again", {"from": "saved"}), tuned)


def quantized_check(gradmill, at, auto):
    """Checks that a merged model has the experts as quantized, and the router unchanged."""
    job = job_of(at, "nf4", {"rank": 4})
    with open(job, encoding="utf-8") as file:
        fields = json.load(file)
    fields["model"]["quantize"] = "nf4"
    with open(job, "w", encoding="utf-8") as file:
        json.dump(fields, file)
    run(gradmill, "train", job, "--out", at + "/nf4", "--threads", "1")
    run(gradmill, "merge", at + "/nf4", "--out", at + "/decoded")
    generate_check(gradmill, at + "/nf4", load(auto, at + "/decoded"))
    base, ours = (load_file(f"{at}/{each}/model.safetensors") for each in ("base", "decoded"))
    for name in filter(is_routed, base):
        error = off(ours[name], base[name].double())
        assert error == 0 if "router" in name or ".gate." in name else 0.05 < error < 0.15, name


def check(gradmill, at, name):
    config = CASES[name]()
    auto = auto_of(config)
    base_write(at + "/base", name, config)
    np.save(at + "/tokens.npy", torch.randint(97, (2000,)).numpy())
    whole = "refused"
    if any(map(is_routed, load_file(at + "/base/model.safetensors"))):
        refused(gradmill, job_of(at, "whole", None))
        refused(gradmill, job_of(at, "experts", {"modules": ["q_proj", "experts"]}), "q_proj")
        if name == "qwen3":
            refused(gradmill, job_of(at, "dense", {"modules": ["up_proj"]}), "v_proj|o_proj;")
            config = peft.LoraConfig(target_modules="all-linear")
            peft.get_peft_model(load(auto, at + "/base"), config).save_pretrained(at + "/all")
            refused(gradmill, job_of(at, "all", {"from": "all"}), "target_parameters")
        router = "proj" if "gemma" in name else "layer" if "granite" in name else "gate"
        refused(gradmill, job_of(at, "router", {"modules_to_save": [router]}))
    else:
        whole = whole_check(gradmill, at, auto)
    adapter = adapter_check(gradmill, at, auto)
    quantized_check(gradmill, at, auto)
    print(f"{name}: whole {whole}; an adapter's gradients are off by {adapter}", flush=True)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    torch.set_num_threads(1)
    hf.utils.logging.disable_progress_bar()
    print(f"transformers {hf.__version__}, PEFT {peft.__version__}")
    for case in sys.argv[3:] or CASES:
        check(sys.argv[1], os.path.join(sys.argv[2], case), case)

"""Compares loss and gradients with transformers' own models, in float64.

  compare_transformers.py TOOL DIR

A small model of every family is made from the family's config class and saved by transformers, with
its weights in several files, so that Gradmill reads what users really have. The criterion is ||g -
r|| / ||r|| <= 1e-5 per tensor, and a loss within 1e-5.
"""
import json
import os
import subprocess
import sys

import torch
import torch.nn.functional as F
import transformers as hf
from compare_torch import load, raw_write

SHAPE = {"hidden_size": 48, "intermediate_size": 80, "num_hidden_layers": 3, "vocab_size": 97,
             "num_attention_heads": 6, "num_key_value_heads": 2, "max_position_embeddings": 256,
             "initializer_range": 0.15, "pad_token_id": None, "bos_token_id": 1, "eos_token_id": 2}
LLAMA3 = {"rope_type": "llama3", "rope_theta": 500000.0, "factor": 8.0, "low_freq_factor": 1.0,
              "high_freq_factor": 4.0, "original_max_position_embeddings": 32}
YARN = {"rope_type": "yarn", "rope_theta": 500000.0, "factor": 8.0,
        "original_max_position_embeddings": 32}
LONGROPE = {"rope_type": "longrope", "rope_theta": 10000.0, "partial_rotary_factor": 0.75,
            "short_factor": [1.0, 1.1, 1.7], "long_factor": [1.2, 3.0, 19.0]}
SLIDES = ["sliding_attention", "full_attention", "sliding_attention"]
# Ministral scales queries further with each multiple of the original length. The test's 33 tokens
# reach the seventh.
MINISTRAL = YARN | {"original_max_position_embeddings": 5, "llama_4_scaling_beta": 0.3,
                    "mscale": 1.0, "mscale_all_dim": 1.0}
GRANITE4 = {"num_local_experts": 0, "num_experts_per_tok": 0, "shared_intermediate_size": 56,
            "layer_types": ["attention"] * 3, "mamba_n_heads": 4}
CASES = {
    "gpt2": hf.GPT2Config(n_layer=2, n_head=4, n_embd=48, n_positions=40, vocab_size=97,
                          resid_pdrop=0.0, embd_pdrop=0.0, attn_pdrop=0.0, initializer_range=0.15),
    "llama": hf.LlamaConfig(**SHAPE),
    "llama-3": hf.LlamaConfig(**SHAPE | {"rope_parameters": LLAMA3, "pad_token_id": 5, "head_dim": 16,
                                             "tie_word_embeddings": True}),
    "mistral": hf.MistralConfig(**SHAPE | {"pad_token_id": 0}),
    "qwen2": hf.Qwen2Config(**SHAPE | {"pad_token_id": 96}),
    "qwen2-window": hf.Qwen2Config(**SHAPE, use_sliding_window=True, sliding_window=33,
                                   max_window_layers=1),
    "qwen3": hf.Qwen3Config(**SHAPE, head_dim=16, tie_word_embeddings=True),
    "qwen3-biases": hf.Qwen3Config(**SHAPE, head_dim=10, attention_bias=True),
    "smollm3": hf.SmolLM3Config(**SHAPE | {"pad_token_id": 7}, no_rope_layer_interval=2),
    "llama-linear": hf.LlamaConfig(**SHAPE, rope_parameters={"rope_type": "linear", "factor": 3.0}),
    "mistral-beyond": hf.MistralConfig(**SHAPE, sliding_window=9),
    "qwen2-beyond": hf.Qwen2Config(**SHAPE, use_sliding_window=True, sliding_window=32,
                                   max_window_layers=1),
    "qwen3-yarn": hf.Qwen3Config(**SHAPE, head_dim=36, use_sliding_window=True, sliding_window=5,
                                 layer_types=SLIDES, rope_parameters=YARN | {"truncate": False}),
    "smollm3-beyond": hf.SmolLM3Config(**SHAPE, no_rope_layer_interval=2, use_sliding_window=True,
                                       sliding_window=7),
    "gemma3": hf.Gemma3TextConfig(**SHAPE | {"pad_token_id": 0}, head_dim=16, sliding_window=8,
                                  query_pre_attn_scalar=24, layer_types=SLIDES,
                                  rope_scaling={"rope_type": "linear", "factor": 8.0}),
    "gemma3-within": hf.Gemma3TextConfig(**SHAPE, head_dim=8, attention_bias=True,
                                         tie_word_embeddings=False),
    "phi3": hf.Phi3Config(**SHAPE),
    "phi3-window": hf.Phi3Config(**SHAPE | {"pad_token_id": 3}, sliding_window=11),
    "phi3-short": hf.Phi3Config(**SHAPE, rope_parameters=dict(LONGROPE), tie_word_embeddings=True,
                                original_max_position_embeddings=33),
    "phi3-long": hf.Phi3Config(**SHAPE, rope_parameters=dict(LONGROPE),
                               original_max_position_embeddings=32),
    "olmo2": hf.Olmo2Config(**SHAPE | {"pad_token_id": 1}),
    "olmo2-biases": hf.Olmo2Config(**SHAPE, attention_bias=True, tie_word_embeddings=True),
    "olmo3": hf.Olmo3Config(**SHAPE, sliding_window=8, layer_types=SLIDES, rope_scaling=dict(YARN)),
    "olmo3-factors": hf.Olmo3Config(
        **SHAPE | {"num_hidden_layers": 4},
        rope_scaling=YARN | {"attention_factor": 1.1, "beta_fast": 2.0, "beta_slow": 0.01}),
    "granite": hf.GraniteConfig(**SHAPE, embedding_multiplier=12.0, attention_multiplier=0.125,
                                residual_multiplier=0.22, logits_scaling=6.0,
                                tie_word_embeddings=True),
    "granite-plain": hf.GraniteConfig(**SHAPE | {"hidden_size": 24}, attention_bias=True,
                                      mlp_bias=True),
    "granite4": hf.GraniteMoeHybridConfig(**SHAPE, **GRANITE4, position_embedding_type="rope",
                                          embedding_multiplier=12.0, attention_multiplier=0.125,
                                          residual_multiplier=0.22, logits_scaling=4.0,
                                          tie_word_embeddings=True, attention_bias=True),
    "granite4-without-positions": hf.GraniteMoeHybridConfig(**SHAPE, **GRANITE4),
    "ministral3": hf.Ministral3Config(**SHAPE | {"pad_token_id": 11}, head_dim=16),
    "ministral3-beyond": hf.Ministral3Config(**SHAPE, head_dim=16, sliding_window=12,
                                             rope_parameters=MINISTRAL, tie_word_embeddings=True),
    "lfm2": hf.Lfm2Config(**SHAPE | {"pad_token_id": 0}, full_attn_idxs=[1], block_multiple_of=16),
    "lfm2-biases": hf.Lfm2Config(**SHAPE, layer_types=["full_attention", "conv", "conv"],
                                 conv_bias=True, conv_L_cache=5, tie_word_embeddings=False,
                                 block_auto_adjust_ff_dim=False),
}
# These fields replace the saved ones, to give configs as they were published before transformers 5.
OLDER = {
    "gemma3": {"rope_parameters": None, "layer_types": None, "sliding_window_pattern": 2,
               "rope_scaling": {"rope_type": "linear", "factor": 8.0}, "rope_theta": 1000000,
               "rope_local_base_freq": 10000},
    "phi3-long": {"rope_parameters": None, "partial_rotary_factor": 0.75,
                  "rope_scaling": {"type": "su", "short_factor": LONGROPE["short_factor"],
                                   "long_factor": LONGROPE["long_factor"]}},
    "olmo3": {"rope_parameters": None, "rope_scaling": YARN},
    "lfm2": {"rope_parameters": None, "rope_theta": 1000000.0, "layer_types": None,
             "intermediate_size": 7, "block_ff_dim": 80, "tie_word_embeddings": False,
             "tie_embedding": True},
}


def model_make(config, seed):
    """Returns a model with random float32 values in every tensor, including norms and biases."""
    torch.manual_seed(seed)
    config._attn_implementation = "eager"
    model = hf.AutoModelForCausalLM.from_config(config).float()
    with torch.no_grad():
        for name, p in model.named_parameters():
            one = ("norm" in name or "ln_" in name) and not config.model_type.startswith("gemma")
            p.copy_(float(one and p.dim() == 1) + 0.15 * torch.randn(p.shape))
    return model


def check(tool, folder, name, config, fields):
    at = os.path.join(folder, name)
    model = model_make(config, 7)
    model.save_pretrained(at, max_shard_size="40KB")
    if fields:
        with open(at + "/config.json", "w", encoding="utf-8") as file:
            json.dump(config.to_diff_dict() | fields, file)
    x, y = torch.randint(97, (2, 3, 33), generator=torch.Generator().manual_seed(3))
    pad = config.pad_token_id
    if pad is not None:
        x[0, 20:] = pad
    raw_write(at + "/x", x)
    raw_write(at + "/y", y)
    index = at + "/model.safetensors.index.json"
    assert os.path.exists(index), "the weights are in one file, which says little"
    run = subprocess.run([tool, "tune", at + "/config.json", index, "3", at + "/x", at + "/y",
                          at + "/grads"], check=False, capture_output=True, text=True)
    if run.returncode != 0:
        sys.exit(f"{name}: {run.stderr}")
    loss, count = run.stdout.split()
    model.double()
    logits = model(input_ids=x).logits
    reference = F.cross_entropy(logits.reshape(-1, 97), y.flatten(), reduction="sum")
    reference.backward()
    gradients = load(at + "/grads")
    wanted = {n: p.grad for n, p in model.named_parameters()}
    assert set(gradients) == set(wanted), set(gradients) ^ set(wanted)
    worst = abs(float(loss) / reference.item() - 1)
    for n, g in gradients.items():
        worst = max(worst, ((g.double() - wanted[n]).norm() / wanted[n].norm()).item())
        if not worst <= 1e-5:
            sys.exit(f"{name}: {n} or the loss is off by {worst:.2e} (at most 1e-5)")
    assert int(count) == y.numel()
    if pad is not None and not config.tie_word_embeddings:
        assert gradients["model.embed_tokens.weight"][pad].abs().max() == 0
    print(f"{name}: off by at most {worst:.1e}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    torch.set_num_threads(1)
    for case, settings in CASES.items():
        check(sys.argv[1], sys.argv[2], case, settings, None)
    for case, older in OLDER.items():
        check(sys.argv[1], sys.argv[2], case + "-older", CASES[case], older)

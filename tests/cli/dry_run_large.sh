#!/bin/sh
# Uses dry runs to check how much GPU memory large mixtures of experts and Gemma 4 need, in NF4 at
# 2,048 tokens.
# shellcheck disable=SC1091,SC2154 # what lib.sh sets
set -eu
. tests/cli/lib.sh
head -c 400000 /dev/zero >tokens.bin

fits() { # MODEL OPTIONS...
    echo "{\"version\": 1, \"name\": \"large\", \"model\": {\"base\": \"$1\", \"quantize\": \"nf4\"}, \"adapter\": {}, \"precision\": \"bf16\",
      \"data\": {\"kind\": \"tokens\", \"path\": \"tokens.bin\", \"validation\": 0},
      \"train\": {\"steps\": 2, \"batch\": 1, \"seq\": 2048}}" >job.json
    shift
    "$gradmill" train job.json --dry-run --json --threads 1 "$@" >dry.txt 2>said.txt || fail "$*: $(cat said.txt)"
    echo "ok: $*: $(cat dry.txt)"
}

mkdir qwen3-30b-a3b gemma4-e4b
echo '{"model_type": "qwen3_moe", "vocab_size": 151936, "hidden_size": 2048, "intermediate_size": 6144,
  "num_hidden_layers": 48, "num_attention_heads": 32, "num_key_value_heads": 4, "head_dim": 128, "num_experts": 128,
  "num_experts_per_tok": 8, "moe_intermediate_size": 768, "norm_topk_prob": true, "max_position_embeddings": 40960,
  "torch_dtype": "bfloat16"}' >qwen3-30b-a3b/config.json
echo '{"model_type": "gemma4", "dtype": "bfloat16", "text_config": {"hidden_size": 2560, "intermediate_size": 10240,
  "num_hidden_layers": 42, "num_attention_heads": 8, "num_key_value_heads": 2, "num_kv_shared_layers": 18,
  "final_logit_softcapping": 30}}' >gemma4-e4b/config.json

# The limits leave room for the driver and a desktop, which take about a gigabyte of a GPU.
fits qwen3-30b-a3b --memory 22GiB
fits qwen3-30b-a3b --memory 11GiB --host-memory 24GiB
fits gemma4-e4b --memory 11GiB --host-memory 6GiB # for its second table
fits gemma4-e4b --memory 7GiB --host-memory 6GiB

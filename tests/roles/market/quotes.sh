#!/bin/sh
# quotes.sh QUOTED [all]: prints a table that compares price quotes with the costs in the simulated
# market. "all" adds seeds and longer and larger jobs, and gives the table of
# bench/results/market.md.
set -eu
quoted=$1 all=${2:-}
seeds=1
[ -z "$all" ] || seeds=${SEEDS:-5}
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
head -c 8000000 /dev/zero >"$dir/tokens.bin"

model() { # NAME VOCABULARY WIDTH INNER LAYERS HEADS KEY-HEADS
    mkdir "$dir/$1"
    cat >"$dir/$1/config.json" <<END
{ "model_type": "llama", "vocab_size": $2, "max_position_embeddings": 4096, "hidden_size": $3, "intermediate_size": $4,
  "num_hidden_layers": $5, "num_attention_heads": $6, "num_key_value_heads": $7, "torch_dtype": "bfloat16" }
END
}
model small 8192 512 1536 2 8 8
model 8b 128256 4096 14336 32 32 8
whole='"model": { "config": "small/config.json" }'
adapter='"model": { "base": "small" }, "adapter": { "rank": 8 }'
large='"model": { "base": "8b" }, "adapter": { "rank": 16 }, "precision": "bf16"'

failed=0 within=
row() { # TEXT JOB-FIELDS TRAIN-FIELDS MARKET...
    cat >"$dir/job.json" <<END
{ "version": 1, "name": "quoted", $2, "data": { "kind": "tokens", "path": "tokens.bin", "validation": 0.1 }, "train": { "seq": 2048, "optimizer": { "lr": 0.001 }, $3 } }
END
    printf '| %s ' "$1"
    shift 3
    "$quoted" "$dir/job.json" "$@" "$seeds" ${within:+"$within"} || failed=1
}

row 'full training, 5 steps, 3 providers' "$whole" '"steps": 5, "batch": 8, "shards": 4' 3 100 1000 100 24 auto
row 'adapter, validation every 2 steps' "$adapter" '"steps": 30, "batch": 2, "shards": 2, "eval_every": 2' 1 100 1000 100 24 never
row 'full training behind 20 Mbit/s' "$whole" '"steps": 200, "batch": 4, "shards": 4' 1 1000 20 10 24 auto
within=25 # the trusted worker is ten times as slow, so the quote must count on the other provider
row 'adapter, segments under two keys' "$adapter"', "verify": { "replicate": 1 }' '"steps": 50, "batch": 2, "shards": 2' 2 100 20 10 24 always
row 'adapter, segments on four cards' "$adapter" '"steps": 100, "batch": 8, "shards": 8' 1x4 100 20 1 24 always
within=
[ -n "$all" ] || exit "$failed"
row 'full training, 60 steps, 4 providers' "$whole" '"steps": 60, "batch": 8, "shards": 4' 4 100 1000 100 24 auto
row 'adapter, every step under two keys' "$adapter"', "verify": { "replicate": 1 }' '"steps": 40, "batch": 2, "shards": 2' 3 100 1000 100 24 never
within=15
row '8B adapter in shards, 20 steps, 4 providers behind 1 Gbit/s' "$large" '"steps": 20, "batch": 16, "shards": 16' 4 80000 1000 80000 24 never
row '8B adapter in shards, 20 steps, 4 providers behind 100 Mbit/s' "$large" '"steps": 20, "batch": 16, "shards": 16' 4 80000 100 20000 24 never
row '8B adapter, 100 steps, 2 providers' "$large" '"steps": 100, "batch": 4, "shards": 4' 2 80000 20 100 4 auto
row '8B adapter, 3,280 steps, 1 provider' "$large" '"steps": 3280, "batch": 4, "shards": 4' 1 80000 20 100 4 auto
row '8B adapter, 3,280 steps, 4 providers' "$large" '"steps": 3280, "batch": 4, "shards": 4' 4 80000 20 100 4 auto
row '8B adapter with twins, 3,280 steps, 4 providers' "$large"', "verify": { "replicate": 1 }' '"steps": 3280, "batch": 4, "shards": 4' 4 80000 20 100 4 auto
row '8B adapter, 10 rounds of 8 replicas, 9 providers' "$large" \
    '"steps": 300, "batch": 64, "shards": 64, "diloco": { "replicas": 8, "inner_steps": 30 }' 9 80000 20 100 4 auto
exit "$failed"

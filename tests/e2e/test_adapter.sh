#!/bin/sh
# Tests LoRA on a frozen base model. Local training and a broker give the same weights, the training
# state holds only the adapter, and the output is either in PEFT's format or one merged model.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

# Make a small base model in bfloat16, as most are published, and a different text to fine-tune on.
job_write first 30 1 0
"$gradmill" train "$dir/first.json" --out "$dir/base" --half --threads 1 --json >/dev/null || fail "no model to begin with"

awk 'BEGIN { for (i = 1; i <= 900; i++) print "THE KEEPER OF LIGHT " i % 13 " SLEEPS" }' >"$dir/other.txt"

adapter_write() { # NAME ADAPTER [SHARDS]
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "base": "base" }, "adapter": $2,
  "data": { "kind": "bytes", "path": "other.txt", "validation": 0.1 },
  "train": { "steps": 16, "batch": 8, "seq": 16, "shards": ${3:-1}, "optimizer": { "name": "adamw", "lr": 0.02 } } }
END
}

adapter_write lora '{ "rank": 4, "alpha": 8 }' 2
train_alone lora
[ "$(cd "$dir/alone-lora" && echo ./*config.json ./*.safetensors)" = "./adapter_config.json ./adapter_model.safetensors" ] ||
    fail "not the files of an adapter: $(ls "$dir/alone-lora")"
tail -n 1 "$dir/alone.json" | grep -o '"loss_[a-z]*":[0-9.]*' | cut -d: -f2 | awk 'NR == 1 { first = $1 }
    NR == 2 { exit !($1 < 0.9 * first) }' || fail "it did not learn: $(cat "$dir/alone.json")"

broker_start
worker_start house
worker_start a
job_submit lora
job_wait
same_params "an adapter"
cmp "$dir/fetched/adapter_model.safetensors" "$dir/alone-lora/adapter_model.safetensors" || fail "another file"
grep -q '"base_model_name_or_path": "base"' "$dir/fetched/adapter_config.json" || fail "the base has another name"
grep -q "\"base_model_name_or_path\": \"$dir/base\"" "$dir/alone-lora/adapter_config.json" || fail "nobody finds the base"

# The merged model must generate the same text as the base with the adapter.
(cd "$dir" && ask fetch "$job" --out merged --merge --json) >/dev/null || fail "--merge"
[ "$(cd "$dir/merged" && echo ./*.json ./*.safetensors)" = "./config.json ./provenance.json ./model.safetensors" ] ||
    fail "merged: $(ls "$dir/merged")"
"$gradmill" train "$dir/lora.json" --out "$dir/again" --merge --half --threads 1 >/dev/null 2>&1 || fail "train --merge"
grep -q '"dtype": "bfloat16"' "$dir/again/config.json" || fail "--merge --half"
for model in merged alone-lora base; do
    "$gradmill" generate "$dir/$model" --prompt 'line 12' --tokens 60 --temperature 0 >"$dir/$model.txt" ||
        fail "generate $model"
done
cmp "$dir/merged.txt" "$dir/alone-lora.txt" || fail "the merged model says something else"
! cmp -s "$dir/base.txt" "$dir/alone-lora.txt" || fail "the adapter changes nothing"

# A job that continues from the first adapter must start at that adapter's final validation loss.
adapter_write more '{ "from": "alone-lora" }' 2
"$gradmill" train "$dir/more.json" --out "$dir/more" --threads 1 --json >"$dir/more.txt" || fail "from"
last=$(tail -n 1 "$dir/alone.json" | sed 's/.*"loss_validation":\([0-9.]*\).*/\1/')
head -n 1 "$dir/more.txt" | grep -q "\"loss_validation\":$last," || fail "it does not go on: $(head -n 1 "$dir/more.txt")"

# `grad` writes only the adapter's gradients. The adapter's layers can be chosen by name and number.
adapter_write some '{ "rank": 2, "modules": ["attn.c_proj", "c_fc"], "layers": [0], "rslora": true }'
"$gradmill" grad "$dir/some.json" --out "$dir/grad.safetensors" >/dev/null || fail grad
[ "$(head -c 2000 "$dir/grad.safetensors" | grep -ao '"base_model[^"]*"' | tr -d '"' | tr '\n' ' ')" = \
"base_model.model.transformer.h.0.attn.c_proj.lora_A.weight \
base_model.model.transformer.h.0.attn.c_proj.lora_B.weight \
base_model.model.transformer.h.0.mlp.c_fc.lora_A.weight \
base_model.model.transformer.h.0.mlp.c_fc.lora_B.weight " ] || fail "other layers"

refuses() { # TEXT ADAPTER
    adapter_write wrong "$2"
    "$gradmill" grad "$dir/wrong.json" --out "$dir/wrong" 2>"$dir/said.txt" && fail "taken: $2"
    grep -q "$1" "$dir/said.txt" || fail "$2: $(cat "$dir/said.txt")"
}
refuses 'adapter.modules: "q_proj": the model has no such' '{ "modules": ["q_proj"] }'
refuses 'adapter.layers' '{ "layers": [1] }'
refuses 'adapter.rank: cannot be combined with "from"' '{ "from": "alone-lora", "rank": 4 }'
cp -r "$dir/alone-lora" "$dir/dora"
sed -i 's/"use_rslora"/"use_dora": true, "use_rslora"/' "$dir/dora/adapter_config.json"
refuses 'adapter_config.json:.*use_dora: is not supported' '{ "from": "dora" }'

#!/bin/sh
# Trains Qwen3.5 from a checkpoint with a vision tower. The text model must get the same weights
# locally and through a broker. The vision tower is never transferred, but every complete result
# includes it.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

cat >"$dir/config.json" <<END
{ "model_type": "qwen3_5", "vision_config": {}, "text_config": {
  "vocab_size": 256, "hidden_size": 16, "intermediate_size": 24, "num_hidden_layers": 2,
  "full_attention_interval": 2, "num_attention_heads": 2, "num_key_value_heads": 1, "head_dim": 8,
  "linear_num_key_heads": 1, "linear_num_value_heads": 2, "linear_key_head_dim": 8,
  "linear_value_head_dim": 8, "initializer_range": 0.3 } }
END
"$2" "$dir/config.json" "$dir/base" || fail "no base"
mv "$dir/base/model.safetensors" "$dir/base/text.safetensors"
printf 'P\0\0\0\0\0\0\0%-80sTOWERBITS!' '{"model.visual.w":{"dtype":"BF16","shape":[5],"data_offsets":[0,10]}}' \
    >"$dir/base/tower.safetensors"
echo '{"weight_map": {"lm_head.weight": "text.safetensors", "model.visual.w": "tower.safetensors"}}' \
    >"$dir/base/model.safetensors.index.json"
echo '{}' >"$dir/base/preprocessor_config.json"
text_make >"$dir/text.txt"

qwen_write() { # NAME MORE
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "base": "base" }, $2 "data": { "kind": "bytes", "path": "text.txt" },
  "train": { "steps": 2, "batch": 2, "seq": 70, "shards": 2, "save_every": 1 } }
END
}
is_whole() { # FOLDER
    grep -q TOWERBITS "$dir/$1/model.safetensors" && [ -f "$dir/$1/preprocessor_config.json" ] &&
        [ ! -e "$dir/$1/missing_tower.json" ]
}

qwen_write whole ''
train_alone whole
is_whole alone-whole || fail "train left the tower out"
is_whole alone-whole/checkpoint-1 || fail "a checkpoint has no tower"

broker_start
worker_start house
worker_start a
job_submit whole
job_wait
same_params "Qwen3.5" 2>"$dir/said.txt"
grep -q 'without its vision tower' "$dir/said.txt" || fail "fetch did not warn: $(cat "$dir/said.txt")"
! grep -rl TOWERBITS "$dir" | grep -v "^$dir/base/\|^$dir/alone-" || fail "the tower travelled"
"$gradmill" merge "$dir/fetched" --out "$dir/joined" 2>"$dir/said.txt" && fail "merged without a base"
grep -q -- --base "$dir/said.txt" || fail "merge: $(cat "$dir/said.txt")"
"$gradmill" merge "$dir/fetched" --base "$dir/base" --out "$dir/joined" >/dev/null || fail "merge --base"
(cd "$dir" && ask fetch "$job" --out near --json) >/dev/null || fail "fetch beside the base"
for model in joined near; do
    is_whole $model || fail "$model has no tower"
    cmp "$dir/$model/model.safetensors" "$dir/alone-whole/model.safetensors" || fail "$model has other weights"
done

qwen_write lora '"adapter": { "rank": 2 },'
train_alone lora
grep -q exclude_modules "$dir/alone-lora/adapter_config.json" || fail "PEFT would adapt the tower"
"$gradmill" merge "$dir/alone-lora" --out "$dir/merged" --half >/dev/null || fail merge
is_whole merged || fail "merge left the tower out"
for model in $(trials "alone-whole joined near alone-lora merged" "" ""); do
    "$gradmill" verify "$dir/$model" --base "$dir/base" --data "$dir/text.txt" --replay all >"$dir/said.txt" 2>&1 ||
        fail "$model does not replay: $(cat "$dir/said.txt")"
done

# Prefilling a prompt in chunks must leave the model in the same state as decoding the same tokens
# one by one.
tokens_after() { # PROMPT COUNT
    "$gradmill" generate "$dir/merged" --prompt-tokens "$1" --tokens "$2" --temperature 0 --threads 1 --json |
        sed -n 's/.*"tokens":\[\([0-9,]*\)\].*/\1/p'
}
long=$(tokens_after 7 40)
[ "$(tokens_after "7,$(echo "$long" | cut -d, -f1-23)" 17)" = "$(echo "$long" | cut -d, -f24-)" ] ||
    fail "a longer prompt goes on differently from $long"

#!/bin/sh
# An adapter on a quantized base model must get the same weights as one on the dequantized base,
# both locally and through a broker. `generate` and `--merge` must use the base as it was during
# training.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

job_write first 10 1 0
sed -i 's/"n_embd": 16/"n_embd": 64/' "$dir/config.json"
"$gradmill" train "$dir/first.json" --out "$dir/base" --half --threads 1 --json >/dev/null || fail "no model to begin with"

lora_write() { # NAME MODEL [LEARNING-RATE [ADAPTER]]
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { $2 }, ${4-"\"adapter\": { \"rank\": 4 },"}
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0.1 }, "verify": { "replay": 0.5 },
  "train": { "steps": 3, "batch": 4, "seq": 16, "shards": 2, "optimizer": { "name": "adamw", "lr": ${3:-0.02} } } }
END
}

for type in q8 nf4; do
    # Merging an adapter that was trained with a learning rate of 0 yields the dequantized base
    # model.
    lora_write still "\"base\": \"base\", \"quantize\": \"$type\"" 0
    "$gradmill" train "$dir/still.json" --out "$dir/decoded-$type" --merge --half --threads 1 >"$dir/said.txt" 2>&1 ||
        fail "--merge: $(cat "$dir/said.txt")"
    grep -q "4 of 4 linear layers stored as $type" "$dir/said.txt" || fail "$(cat "$dir/said.txt")"
    [ ! -e "$dir/decoded-$type/base_quantization.json" ] || fail "a merged model is not quantized"
    ! cmp -s "$dir/decoded-$type/model.safetensors" "$dir/base/model.safetensors" || fail "$type changes nothing"
    lora_write "plain-$type" "\"base\": \"decoded-$type\""
    train_alone "plain-$type"
    wanted=$alone
    lora_write "$type" "\"base\": \"base\", \"quantize\": \"$type\""
    train_alone "$type"
    [ "$alone" = "$wanted" ] || fail "$type gives $alone, the decoded base $wanted"
done

broker_start
worker_start house --models "$dir/base"
worker_start a
job_submit nf4
job_wait
same_params "a quantized base"
grep -q '"quantize": "nf4"' "$dir/fetched/base_quantization.json" || fail "nothing says how the base was quantized"
! grep -q quantize "$dir/fetched/adapter_config.json" || fail "PEFT would warn of an unknown field"
(cd "$dir" && ask fetch "$job" --out merged --merge --json) >/dev/null || fail "fetch --merge"
for model in merged alone-nf4 alone-plain-nf4; do
    "$gradmill" generate "$dir/$model" --prompt 'line 12' --tokens 60 --seed 1 --threads 1 >"$dir/$model.txt" ||
        fail "generate $model"
    cmp "$dir/merged.txt" "$dir/$model.txt" || fail "$model says something else"
done

refuses() { # TEXT MODEL [ADAPTER]
    text=$1
    model=$2
    shift 2
    lora_write wrong "$model" 0.02 "$@"
    "$gradmill" grad "$dir/wrong.json" --out "$dir/wrong" 2>"$dir/said.txt" && fail "taken: $model"
    grep -q "$text" "$dir/said.txt" || fail "$model: $(cat "$dir/said.txt")"
}
refuses 'model.quantize: quantized weights cannot be trained' '"base": "base", "quantize": "nf4"' ''
refuses 'model.quantize: "fp4" is not supported' '"base": "base", "quantize": "fp4"'
mkdir "$dir/other"
for method in gptq awq fp8; do
    sed "s/^{/{ \"quantization_config\": { \"quant_method\": \"$method\" },/" "$dir/config.json" >"$dir/other/config.json"
    refuses "quant_method: \"$method\" is not supported" '"base": "other"'
done

#!/bin/sh
# An adapter on Gemma 4, with a mixture of experts, shared attention keys and a second embedding
# table, must give the same weights everywhere: on the CPU, OpenCL and the fake CUDA driver under
# every exact profile, in shards beside a cheating worker, and in segments with packing and with
# DPO.
#
#   test_experts.sh GRADMILL RANDOM-BASE [FAKE-DRIVER]
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
driver=${3:-}

cat >"$dir/config.json" <<END
{ "model_type": "gemma4_text", "vocab_size": 379, "hidden_size": 64, "intermediate_size": 32, "num_hidden_layers": 2,
  "num_attention_heads": 2, "num_key_value_heads": 1, "global_head_dim": 16, "initializer_range": 0.1,
  "layer_types": ["full_attention", "full_attention"], "num_kv_shared_layers": 1, "final_logit_softcapping": 30,
  "hidden_size_per_layer_input": 16, "vocab_size_per_layer_input": 379, "max_position_embeddings": 24,
  "enable_moe_block": true, "num_experts": 5, "top_k_experts": 2, "moe_intermediate_size": 64 }
END
"$2" "$dir/config.json" "$dir/base" || fail "no base"
cp "$here/../foundations/text/gpt2.json" "$dir/base/tokenizer.json"
echo '{"eos_token": "<|im_end|>"}' >"$dir/base/tokenizer_config.json"
awk -v dir="$dir" 'BEGIN { for (i = 0; i < 40; i++) {
    printf "{\"prompt\": \"%d:\", \"completion\": \" %d\"}\n", i, i * i >(dir "/texts.jsonl")
    printf "{\"prompt\": \"%d:\", \"chosen\": \" yes\", \"rejected\": \" no\"}\n", i >(dir "/pairs.jsonl") } }'

job_make() { # NAME STEPS DATA-FIELDS TOP-FIELDS
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "base": "base", "quantize": "nf4" }, "adapter": { "rank": 4 }, $4
  "data": { $3, "validation": 0 }, "train": { "steps": $2, "batch": 2, "shards": 2, "optimizer": { "lr": 0.01 } } }
END
    rm -rf "$dir/fetched" "$dir/alone-$1"
    train_alone "$1"
}
packed='"path": "texts.jsonl", "packing": true'

same_on() { # OPTIONS...
    rm -rf "$dir/other"
    "$gradmill" train "$dir/short.json" --out "$dir/other" --json "$@" >/dev/null || fail "$profile does not run with $*"
    cmp "$dir/other/adapter_model.safetensors" "$dir/alone-short/adapter_model.safetensors" || fail "$profile: $*"
    say "ok: $profile with $*"
}
has_opencl() { "$gradmill" devices --no-test --json | grep -q '"backend":"opencl"'; }
has_stand_in() { ! "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; }
if [ -n "$driver" ] && ! { has_opencl && has_stand_in; }; then
    say "skipped: there is no OpenCL device, or the program was built without CUDA kernels"
    exit 77
fi
for profile in exact-f32/1 tensor24/2 int8/1 int8/2; do
    job_make short 2 "$packed" "\"profile\": \"$profile\","
    same_on --level scalar
    [ -n "$driver" ] || continue
    same_on --backend opencl
    (
        export LD_LIBRARY_PATH="${driver%/*}" OCL_ICD_VENDORS=/dev/null GM_FAKE_CUDA_CAPABILITY=89
        same_on --device cuda:0
    ) || fail "the stand-in differs"
done

job_make packed 8 "$packed" ''
broker_start
worker_start house
liar_convict low "packed rows beside a liar" job_submit packed

for name in house broker; do
    finish TERM $name
done
broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
worker_start b --level scalar
job_make packed 6 "$packed" '"precision": "int8",'
job_submit packed
job_wait
same_params "packed rows in int8, in segments"
job_make dpo 6 '"path": "pairs.jsonl"' '"objective": "dpo", "verify": { "replicate": 1 },'
grep -q '"loss_first":0.69314' "$dir/alone.json" || fail "DPO does not begin at ln 2: $(cat "$dir/alone.json")"
job_submit dpo
job_wait
same_params "DPO in segments with twins"
[ "$(job_number rejected)" -eq 0 ] || fail "an honest result was rejected"

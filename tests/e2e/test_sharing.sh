#!/bin/sh
# Jobs whose samples share prompt prefixes, on a model with attention and the delta rule, must give
# the same weights in shards, beside a cheater that a fraud proof bans, and in segments. With
# FAKE-DRIVER, the test instead compares the CPU, OpenCL and the fake CUDA driver under every exact
# profile.
#
#   test_sharing.sh GRADMILL RANDOM-BASE [FAKE-DRIVER]
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
export spot_checks=yes
driver=${3:-}

cat >"$dir/config.json" <<END
{ "model_type": "qwen3_5_text", "vocab_size": 379, "hidden_size": 64, "intermediate_size": 64, "num_hidden_layers": 2,
  "num_attention_heads": 2, "num_key_value_heads": 1, "head_dim": 32, "initializer_range": 0.1,
  "layer_types": ["linear_attention", "full_attention"], "linear_num_key_heads": 1, "linear_num_value_heads": 2,
  "linear_key_head_dim": 16, "linear_value_head_dim": 16, "max_position_embeddings": 128 }
END
"$2" "$dir/config.json" "$dir/base" || fail "no base"
cp "$here/../foundations/text/gpt2.json" "$dir/base/tokenizer.json"
echo '{"eos_token": "<|im_end|>"}' >"$dir/base/tokenizer_config.json"
awk 'BEGIN { for (i = 0; i < 40; i++)
    printf "{\"prompt\": \"Give the square of this number. %d:\", \"completion\": \" %d\"}\n", i, i * i }' >"$dir/sft.jsonl"
sed 's/"completion"/"rejected": " no", "chosen"/' "$dir/sft.jsonl" >"$dir/dpo.jsonl"

job_make() { # OBJECTIVE STEPS PROFILE
    cat >"$dir/$1.json" <<END
{ "version": 3, "name": "$1", "objective": "$1", "profile": "$3", "model": { "base": "base" }, "adapter": { "rank": 4 },
  "data": { "path": "$1.jsonl", "validation": 0.1 },
  "train": { "steps": $2, "batch": 6, "shards": 2, "optimizer": { "lr": 0.01 } } }
END
    "$gradmill" train "$dir/$1.json" --dry-run --json | grep -q distinct_tokens || fail "$1 shares nothing"
    rm -rf "$dir/fetched" "$dir/alone-$1"
    train_alone "$1"
}

same_on() { # OPTIONS...
    rm -rf "$dir/other"
    "$gradmill" train "$dir/sft.json" --out "$dir/other" --json "$@" >/dev/null || fail "$profile does not run with $*"
    cmp "$dir/other/adapter_model.safetensors" "$dir/alone-sft/adapter_model.safetensors" || fail "$profile: $*"
    say "ok: $profile with $*"
}

if [ -n "$driver" ]; then
    if ! "$gradmill" devices --no-test --json | grep -q '"backend":"opencl"' ||
        "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
        say "skipped: there is no OpenCL device, or the program was built without CUDA kernels"
        exit 77
    fi
    for profile in exact-f32/1:89 tensor24/2:89 tensor25/2:90 int8/1:89; do
        export GM_FAKE_CUDA_CAPABILITY="${profile#*:}"
        profile=${profile%:*}
        job_make sft 2 "$profile"
        same_on --level scalar
        same_on --backend opencl
        (
            export LD_LIBRARY_PATH="${driver%/*}" OCL_ICD_VENDORS=/dev/null
            same_on --device cuda:0
        ) || fail "the stand-in differs"
    done
    exit 0
fi

job_make sft 6 exact-f32/1
broker_start
worker_start house
liar_convict low "shared prefixes beside a liar" job_submit sft

for name in house broker; do # the next broker knows of no ban
    finish TERM $name
done
rm -rf "$dir/broker"
broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
job_make dpo 4 int8/1
job_submit dpo
job_wait
same_params "shared prompts of pairs in segments"
[ "$(job_number rejected)" -eq 0 ] || fail "an honest result was rejected"
until_true grep -q ' [1-9][0-9]* audit' "$dir/a.log"

#!/bin/sh
# Runs jobs that name the published SmolLM2 as their base, in bf16 and NF4. Less than 1 % of the
# model's bytes may pass between buyer, broker and worker.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
hub=${HF_ENDPOINT:-https://huggingface.co} model=HuggingFaceTB/SmolLM2-135M
curl -fsIL -m 60 -o /dev/null "$hub/$model/resolve/main/config.json" || { say "skipped: $hub does not answer"; exit 77; }
market_open "$1"
export HF_HOME="$dir/cache"
unset HF_HUB_CACHE
"$gradmill" pull $model >/dev/null 2>&1 || fail "$model cannot be pulled"
text_make | head -n 20 >"$dir/text.txt"
HF_HOME=$dir/empty broker_start --http 127.0.0.1:0 --hub "$hub"
mkdir "$dir/empty"
HF_HOME=$dir/empty worker_start house --hub "$hub"

moved() {
    page_get broker "$(text_field page <"$dir/broker.log")metrics" | awk '/^gradmill_blob_bytes_total/ { sum += $2 } END { print sum + 0 }'
}

for quantize in '' nf4; do
    cat >"$dir/lora.json" <<END
{ "version": 1, "name": "lora", "model": { "base": "$model"${quantize:+, \"quantize\": \"$quantize\"} },
  "adapter": { "rank": 1, "modules": ["v_proj"], "layers": [29] },
  "data": { "kind": "text", "path": "text.txt", "validation": 0 },
  "train": { "steps": 1, "batch": 1, "seq": 32 } }
END
    rm -rf "$dir/alone-lora" "$dir/fetched"
    train_alone lora
    before=$(moved)
    job=$(ask submit "$dir/lora.json" --json 2>"$dir/submit.log" | text_field job)
    job_wait
    passed=$(($(moved) - before)) # with the adapter, the data and the programs
    base_bytes=$(sed -n 's/.*so its \([0-9]*\)[.0-9]* MiB are not uploaded.*/\1/p' "$dir/submit.log")
    [ -n "$base_bytes" ] || fail "the base was uploaded"
    base_bytes=$((base_bytes << 20))
    [ $passed -lt $((base_bytes / 100)) ] || fail "$passed bytes passed, and the base has $base_bytes"
    same_params "${quantize:-bf16}: $passed bytes passed for a base of $base_bytes"
done

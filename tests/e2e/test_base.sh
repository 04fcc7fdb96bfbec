#!/bin/sh
# Checks by the broker's byte counters that a worker downloads a LoRA job's base model only once. A
# stopped job resumes, both locally and at another broker, from which the worker does not fetch the
# base again.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

# The base model has 1.6 million weights in bfloat16, and the adapter has two thousand.
job_write first 1 1 0
sed -i 's/"n_embd": 16, "n_layer": 1/"n_embd": 256, "n_layer": 2/' "$dir/config.json"
"$gradmill" train "$dir/first.json" --out "$dir/base" --half --threads 1 --json >/dev/null || fail "no model to begin with"
base_bytes=$(wc -c <"$dir/base/model.safetensors")
echo 'Do with it what you like.' >"$dir/base/LICENSE"
cat >"$dir/lora.json" <<END
{ "version": 1, "name": "lora", "model": { "base": "base" }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": 60, "batch": 2, "seq": 16, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END
train_alone lora

# Interrupt the run as soon as it has reported a step, and resume it.
"$gradmill" train "$dir/lora.json" --out "$dir/stopped" --threads 1 --json >"$dir/steps.txt" &
until_true grep -q '"step"' "$dir/steps.txt"
kill -INT $!
wait $! && fail "it had ended before it was stopped"
params=$("$gradmill" train "$dir/lora.json" --out "$dir/stopped" --resume --threads 1 --json | text_field params)
[ "$params" = "$alone" ] || fail "resumed, it ends in $params, alone in $alone"
say "ok: an adapter goes on where it was stopped"

# Prints how many bytes of tensors and data the broker has sent.
given() {
    url=$(sed -n 's/.*"page":"\([^"]*\)".*/\1/p' "$dir/broker.log" | tail -n 1)
    page_get broker "${url}metrics" | sed -n 's/^gradmill_blob_bytes_total{way="out"} //p'
}

broker_start --http 127.0.0.1:0
worker_start house
job_submit lora
until_true job_at 2
begun=$(given)
[ "$begun" -ge "$base_bytes" ] || fail "$begun bytes went out, and the model has $base_bytes"
ask fetch "$job" --state --out "$dir/way" --json >"$dir/taken.json" || fail "the job was not taken"
taken=$(given)
until_true job_at 40
more=$(($(given) - taken))
[ "$more" -lt $((base_bytes / 20)) ] || fail "after the first steps $more bytes went out: the model again?"
job_wait
same_params "an adapter"
cmp "$dir/fetched/LICENSE" "$dir/base/LICENSE" || fail "the model's licence did not travel along"
for name in house broker; do
    finish TERM $name
done

rm -rf "$dir/broker" "$dir/fetched"
broker_start --http 127.0.0.1:0
worker_start house
job=$(ask submit --state "$dir/way" --json | text_field job)
[ -n "$job" ] || fail "the job was not taken over"
job_wait
went=$(given)
[ "$went" -lt $((base_bytes / 10)) ] || fail "$went bytes went out: the worker had the model on its disk"
same_params "an adapter that moved"
say "ok: of a model of $base_bytes bytes, $begun went out at first, $more later, $went with the next broker"

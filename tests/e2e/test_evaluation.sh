#!/bin/sh
# An evaluation that the broker splits into several tasks must give the losses of `gradmill train`,
# bit for bit: in shards, in segments that a second worker repeats, and with DiLoCo.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

base_make "$here"
awk 'BEGIN { for (i = 0; i < 120; i++) printf "{\"prompt\": \"%d x %d:\", \"completion\": \" %d\"}\n", i, i, i * i }' >"$dir/data.jsonl"
cat >"$dir/sft.json" <<'END'
{ "version": 3, "name": "sft", "model": { "base": "base" }, "data": { "path": "data.jsonl", "validation": 0.2 },
  "train": { "steps": 12, "batch": 8, "shards": 2, "optimizer": { "lr": 0.01 } } }
END
sed 's/"name": "sft"/"name": "twins", "verify": { "replicate": 1 }/' "$dir/sft.json" >"$dir/twins.json"
sed 's/"sft"/"rounds"/; s/"shards": 2/"diloco": { "replicas": 2, "inner_steps": 4 }/' "$dir/sft.json" >"$dir/rounds.json"
"$gradmill" train "$dir/sft.json" --dry-run 2>&1 | grep -q '24 samples in [4-9] tasks' || fail "an evaluation is one task"

validation_losses() { grep loss_validation "$dir/$1/log.jsonl"; }
as_alone() { # JOB HOW
    rm -rf "$dir/fetched"
    job_wait
    same_params "$1 in $2"
    [ "$(validation_losses fetched | wc -l)" -ge 4 ] || fail "$2: evaluations are missing"
    [ "$(validation_losses fetched)" = "$(validation_losses "alone-$1")" ] || fail "$2: other validation losses than alone"
}

train_alone sft
broker_start
worker_start house
worker_start a
job_submit sft
as_alone sft shards

for name in a house broker; do
    finish TERM $name
done
broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
worker_start b
for name in twins rounds; do
    train_alone $name
    job_submit $name
    as_alone $name segments
done

#!/bin/sh
# Job files of version 2 must give the same weights locally and through a broker: in shards beside a
# cheating worker, which is banned, in segments, and with DiLoCo. `gradmill init` writes one of
# these jobs to suit the broker's devices.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
export spot_checks=yes

base_make "$here"
awk 'BEGIN { for (i = 0; i < 90; i++) printf "{\"prompt\": \"%d x %d:\", \"completion\": \" %d\"}\n", i, i, i * i }' >"$dir/data.jsonl"
sed 's/"completion"/"rejected": " no", "chosen"/' "$dir/data.jsonl" >"$dir/pairs.jsonl"
cat >"$dir/sft.json" <<'END'
{ "version": 2, "name": "sft", "model": { "base": "base" }, "data": { "path": "data.jsonl", "validation": 0.2 },
  "train": { "steps": 8, "batch": 25, "shards": 2, "optimizer": { "lr": 0.01 } } }
END
sed 's/"sft"/"rounds"/; s/"shards": 2/"diloco": { "replicas": 2, "inner_steps": 4 }/' "$dir/sft.json" >"$dir/rounds.json"

through_broker() { # JOB HOW
    rm -rf "$dir/fetched" "$dir/alone-$1"
    train_alone "$1"
    job_submit "$1"
    job_wait
    same_params "$1 in $2"
}

train_alone sft
broker_start
worker_start house
liar_start liar element
job_submit sft
until_true grep -q "key $(key_hex liar) is banned" "$dir/broker.log"
worker_start a
job_wait
same_params "packed steps beside a liar"

ask init "$dir/base" "$dir/pairs.jsonl" --for-broker --out "$dir/dpo.json" --set version=2 --set train.steps=6 --set train.shards=2 \
    --set train.optimizer.lr=0.01 >"$dir/init.txt" || fail "init wrote no job"
ask init "$dir/base" "$dir/pairs.jsonl" --for-broker --out "$dir/newest.json" >/dev/null || fail "init wrote no job"
grep -q '"version": 4' "$dir/newest.json" || fail "init took the broker or its workers for older ones"
grep -q '^cost' "$dir/init.txt" || fail "init printed no quote"
grep -q '^objective  *dpo' "$dir/init.txt" || fail "init did not see the pairs"
ask submit "$dir/dpo.json" --dry-run --set version=1 2>&1 | grep -q 'times as much' || fail "the quote does not warn"
through_broker dpo shards

for name in liar a house broker; do # the next broker knows of no ban
    finish TERM $name
done
rm -rf "$dir/broker"
broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
through_broker sft segments
through_broker dpo segments
ask verify "$job" --replay 1 --job "$dir/dpo.json" >/dev/null || fail "the replay differs"
worker_start b
through_broker rounds rounds

#!/bin/sh
# A job that packs several samples into a row must give the same weights locally and through a
# broker, both beside a cheating worker, which is banned, and in segments.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
export spot_checks=yes

base_make "$here"
awk 'BEGIN { for (i = 0; i < 90; i++) printf "{\"prompt\": \"%d:\", \"completion\": \" %d\"}\n", i, i * i }' >"$dir/data.jsonl"
cat >"$dir/packed.json" <<'END'
{ "version": 1, "name": "packed", "model": { "base": "base" }, "data": { "path": "data.jsonl", "packing": true, "validation": 0.2 },
  "train": { "steps": 10, "batch": 4, "shards": 2, "optimizer": { "lr": 0.01 } } }
END
train_alone packed

broker_start
worker_start house
liar_start liar element
job_submit packed
until_true grep -q "key $(key_hex liar) is banned" "$dir/broker.log"
worker_start a
job_wait
same_params "packed rows beside a liar"
grep -q '"real_token_share":0\.[0-9]' "$dir/fetched/job.html" || fail "the page's rates count padding"
ask status "$job" --json | grep -q '"real_tokens_per_s"' || fail "the status has no rate without padding"

for name in liar a house broker; do # the next broker knows of no ban
    finish TERM $name
done
rm -rf "$dir/broker" "$dir/fetched"
broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
job_submit packed
job_wait
same_params "packed rows in segments"
ask verify "$job" --replay 1 --job "$dir/packed.json" >/dev/null || fail "the replay differs"

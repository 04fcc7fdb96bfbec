#!/bin/sh
# Runs one job whose shards are divided between the arithmetic profiles of two kinds of tensor
# cores. Whichever worker computes a shard, the weights must match those of local training.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

job_write whole 6 4 0.2
sed -i 's|exact-f32/1|tensor25/2|' "$dir/whole.json"
train_alone whole
whole=$alone
job_write cards 6 4 0.2
sed -i 's|"exact-f32/1"|{ "tensor24/2": 1, "tensor25/2": 3 }|' "$dir/cards.json"
train_alone cards
[ "$alone" != "$whole" ] || fail "no shard was computed under the other profile"
# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
worker_start plain --level scalar
for worker in house plain; do
    until_true grep -q 'slot 0' "$dir/$worker.log"
done
job_submit cards
job_wait
same_params "by two workers"
tokens_count plain attestation
[ "$kept" -ge 1 ] || fail "the second worker did nothing"

sed -i 's|"shards": 4|"shards": 2|' "$dir/cards.json"
if "$gradmill" train "$dir/cards.json" --out "$dir/none" 2>"$dir/said.txt"; then
    fail "four shards were divided in a job of two"
fi
grep -q 'train.shards: the profiles divide 4 shards' "$dir/said.txt" || fail "$(cat "$dir/said.txt")"

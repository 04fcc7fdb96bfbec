#!/bin/sh
# Tests a job whose matmuls accumulate as tensor cores do. Workers at any SIMD level must give the
# same result, it is audited like exact f32 work, and a cheater is banned with a fraud proof that
# anybody can check.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

job_write tensor 10 4 0.2
sed -i 's|exact-f32/1|tensor25/2|' "$dir/tensor.json"
train_alone tensor
# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
worker_start plain --level scalar
worker_start liar --lie element
for worker in house plain liar; do
    until_true grep -q 'slot 0' "$dir/$worker.log"
done
job_submit tensor
job_wait
same_params "by two instruction levels and a liar"
[ "$(job_text profile)" = tensor25/2 ] || fail "the job's profile is $(job_text profile)"
grep -q "key $(key_hex liar) is banned" "$dir/broker.log" || fail "the liar was not banned"
[ "$(job_number rejected)" -ge 1 ] || fail "no result was rejected"
tokens_count plain attestation
[ "$kept" -ge 1 ] || fail "the honest worker did nothing"
tokens_unpack plain || fail "its tokens are not valid"
"$gradmill" verify "$dir/plain/receipts" --key "$dir/broker.key.pub" >"$dir/verify.txt" ||
    fail "the broker contradicts itself: $(cat "$dir/verify.txt")"

# The precision "bf16" is an alias of the profile tensor24/2, and tensor24/1 names its replacement.
job_write bf16 2 4 0.2
sed 's|exact-f32/1|tensor24/2|' "$dir/bf16.json" >"$dir/named.json"
sed 's|exact-f32/1|tensor24/1|' "$dir/bf16.json" >"$dir/old.json"
sed -i 's|"profile": "exact-f32/1"|"precision": "bf16"|' "$dir/bf16.json"
for job in bf16 named old; do
    "$gradmill" train "$dir/$job.json" --out "$dir/out-$job" >"$dir/$job.txt" 2>&1 || fail "$(cat "$dir/$job.txt")"
done
grep -q ', tensor24/2$' "$dir/bf16.txt" || fail "bf16 is another profile: $(cat "$dir/bf16.txt")"
[ "$(grep '^params' "$dir/bf16.txt")" = "$(grep '^params' "$dir/named.txt")" ] || fail "bf16 gives other weights"
grep -q 'tensor24/1 is emulated.*"profile": "tensor24/2"' "$dir/old.txt" || fail "no advice: $(cat "$dir/old.txt")"
! grep -q emulated "$dir/bf16.txt" || fail "advice without a cause"

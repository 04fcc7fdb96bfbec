#!/bin/sh
# With the fake CUDA driver, checks that a GPU that computes wrong hashes takes no lease. A worker
# whose GPUs all fail with one sticky CUDA error returns its lease and exits, so that its service
# can restart it.
#
#   test_cuda_faults.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
export LD_LIBRARY_PATH="${2%/*}" OCL_ICD_VENDORS=/dev/null
export GM_FAKE_CUDA_DEVICES=2 GM_FAKE_CUDA_ALIKE=1 GM_FAKE_CUDA_CAPABILITY=61 GM_FAKE_CUDA_FAIL_FILE="$dir/fault"
unset CUDA_VISIBLE_DEVICES
if "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
    say "skipped: gradmill was built without CUDA kernels"
    exit 77
fi

has_ended() { ! runs "$1"; }

job_write job 300 2 0
train_alone job
# No lease expires during this test, so the job ends only if the worker returns its lease.
broker_start --segments always --heartbeat 10m
worker_start house --no-segments
export GM_FAKE_CUDA_WRONG=gm_k_hash_parents_tree
worker_start wrong --device cuda:0 --json
unset GM_FAKE_CUDA_WRONG
worker_start cards --device cuda:0,cuda:1 --json
until_true worker_ready cards
job_submit job

until_true grep -q 'the segment runs on 2 devices' "$dir/cards.log"
: >"$dir/fault"
until_true has_ended cards
finish 0 cards
[ "$code" -eq 5 ] || fail "the worker has ended with $code"
grep -q CUDA_ERROR_ILLEGAL_ADDRESS "$dir/cards.log" || fail "the worker does not name the error"
export GM_FAKE_CUDA_WRONG=gm_k_hash_parents_tree GM_FAKE_CUDA_FAIL_FILE=
worker_start mixed --device cuda:0,cpu
job_wait
same_params "after a sticky error"
grep -q 'cuda:0 is left out' "$dir/mixed.log" || fail "a faulty card beside a sound CPU is not named"
[ "$(job_number rejected)" -eq 0 ] || fail "a result was rejected"
until_true has_ended wrong
finish 0 wrong
[ "$code" -eq 3 ] || fail "the worker with wrong hashes has ended with $code"
grep -q 'start-up test of hashing' "$dir/wrong.log" || fail "the card's owner is not told"
! has_tokens wrong lease || fail "a card with wrong hashes has taken a lease"

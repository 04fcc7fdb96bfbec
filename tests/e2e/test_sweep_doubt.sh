#!/bin/sh
# A worker computes a sweep's first job, and is caught cheating in the second. The first job has
# been fetched by then, and must lose its place in the ranking.
# shellcheck disable=SC1091,SC2034,SC2154 # what market.sh sets and reads
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
job_write job 1 1 0
cd "$dir" || exit 1
export GRADMILL_BROKER="$address" GRADMILL_BROKER_KEY=broker.key.pub GRADMILL_KEY=requester.key
mode_choose segments
broker_start --key-jobs 1 --replay-first 0
worker_start house
worker_start liar

set -- submit job.json --sweep train.steps=40,100000 --out runs
start sweep "$@"
until_true grep -q '^job .* done  *steps-40$' sweep.log
finish TERM liar
worker_start liar --lie scaled
until_true grep -q "key $(key_hex liar) is banned" broker.log
"$gradmill" cancel runs/steps-100000 >cancel.log 2>&1 || fail "the second job was not cancelled"
finish 0 sweep
[ "$code" -eq 7 ] || fail "the sweep ended with $code"
grep -q '^ *-  steps-40  *doubtful' sweep.log || fail "the table does not show the doubt"
[ ! -e runs/steps-40/model.safetensors ] || fail "the doubtful weights are still a model"

"$gradmill" recheck runs/steps-40 --keep >keep.log 2>&1 || fail "recheck --keep ended with $?"
start kept "$@"
finish 0 kept
[ "$code" -eq 9 ] || fail "the sweep with a kept and a cancelled job ended with $code"
[ -s runs/steps-40/model.safetensors ] || fail "the kept weights were not fetched"
grep -q 'These weights are doubtful' runs/steps-40/README.md || fail "the model card gives no warning"

finish TERM house
house_options=''
worker_start house
"$gradmill" recheck runs/steps-40 --wait >recheck.log 2>&1 || fail "recheck ended with $?"
start again "$@"
finish 0 again
grep -q '^ *1  steps-40  *done' again.log || fail "the recheck has not cleared the job"
! grep -q doubtful runs/steps-40/README.md || fail "the model card still warns"
say "ok: a later ban has marked a fetched job"

#!/bin/sh
# The jobs of a hyperparameter sweep share a name, so commands refer to them by their output
# folders. A job beyond the quota waits its turn, and `status --wait` returns only when all jobs
# have ended.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
job_write job 2 1 0
cd "$dir" || exit 1
export GRADMILL_BROKER="$address" GRADMILL_BROKER_KEY=broker.key.pub GRADMILL_KEY=requester.key
mode_choose segments
broker_start --key-jobs 2

says() { # NAME TEXT
    runs "$1" || fail "$1 has ended without waiting"
    grep -q -e "$2" "$1.log"
}
ends() { # NAME CODE
    finish 0 "$1"
    [ "$code" -eq "$2" ] || fail "$1 ended with $code"
}
id_of() { "$gradmill" status "$1" --json | text_field job; }

# No job can end before the trusted worker is started, so these stay running.
for seed in 1 2; do
    start run$seed submit job.json --set train.seed=$seed --set "data.path=$dir/text.txt" --out run$seed
    until_true says run$seed '^job '
    grep -qx "job $(id_of run$seed)" run$seed.log || fail "run$seed does not name its job"
done
start run3 submit job.json --set name=run2 --out run3 --pay house.key.pub
until_true says run3 'retrying: .* 2 running jobs'
says run3 '--pay has no effect' || fail "--pay was ignored in silence"
start first status --wait
until_true says first 'waits for job'
for command in 'explain ./run1' 'explain run1/' "priority $dir/run1 5" 'budget run1 0' 'cancel --all run1'; do
    # shellcheck disable=SC2086 # its words
    "$gradmill" $command || fail "$command ended with $?"
done
ends run1 9
until_true says run3 '^job '
until_true says first "waits for job $(id_of ./run2)"
start second status --wait --json
until_true says second 'waits for job'
worker_start house
worker_start card
ends second 0
[ "$(grep -c '"state":"done"' second.log)" -eq 2 ] || fail "status --wait has ended before its jobs"
ends first 9
grep -q "waits for job $(id_of run3)" first.log || fail "a job that came later was not awaited"
ends run2 0
ends run3 0

[ "$(id_of run2 2>said.txt)" = "$(id_of run3)" ] || fail "a folder hides a job's name"
grep -q 'belongs to another job' said.txt || fail "nothing warns that the folder is another job's"
"$gradmill" verify ./run2 || fail "verify does not take the folder"

! grep "$dir" run2/submitted-job.json || fail "the result has a private path"
cp run2/submitted-job.json again.json
train_alone again
cmp alone-again/model.safetensors run2/model.safetensors || fail "the recorded job gives other weights"

job=$("$gradmill" submit again.json --workers requester.key.pub --json | text_field job) # no such worker comes
until_true job_says 'go on from step 0'
"$gradmill" fetch "$job" --state --out saved || fail "no state was fetched"
"$gradmill" submit --state saved --workers any --out moved || fail "the moved job ended with $?"
cmp run2/model.safetensors moved/model.safetensors || fail "--state ignores --out"

! "$gradmill" fetch run3 --out moved || fail "another job's result is replaced"
"$gradmill" fetch run3 --out moved --overwrite 2>said.txt || fail "fetch ended with $?"
grep -q 'no longer stands for it' said.txt || fail "a folder is overwritten in silence"
[ "$("$gradmill" verify moved --json | text_field job)" = "$(id_of run3)" ] || fail "verify speaks of another job than the folder's"

# `fetch` must wait for the upload of a cancelled job's last steps, and `status --wait` for a job
# that is still queued behind the quota.
job=$("$gradmill" submit job.json --set train.steps=1000000 --json | text_field job)
until_true job_at 10
shown=$at
start queued submit job.json --set train.seed=4 --out queued
until_true says queued 'retrying: .* 2 running jobs'
start third status --wait
until_true says third 'waits for job'
"$gradmill" cancel --all || fail "cancel --all ended with $?"
"$gradmill" fetch "$job" --out last --json >last.json || fail "fetch ended with $?"
[ "$(number_field step <last.json)" -ge "$shown" ] || fail "fetch has fewer than $shown steps: $(cat last.json)"
ends third 9
ends queued 0
grep -q "waits for job $(id_of queued)" third.log || fail "the job that waited for its place was not awaited"

#!/bin/sh
# Tests `submit --sweep`: one budget and one quote for all jobs, Ctrl-C, failing jobs, the ranking,
# and a broker that no longer knows the jobs.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
. "$(dirname "$0")/market.sh"
here=$(realpath "$(dirname "$0")")
market_open "$(realpath "$1")"
job_write job 8 1 0
sed -i 's/"lr": 1e-2/&, "weight_decay": 10/' "$dir/job.json" # a large rate then overflows
cd "$dir" || exit 1
export GRADMILL_BROKER="$address" GRADMILL_BROKER_KEY=broker.key.pub GRADMILL_KEY=requester.key GRADMILL_THREADS=1
broker_start --price 1000 --key-jobs 3
operate credit requester.key.pub 10 >/dev/null

ends() { # CODE TEXT ARGUMENTS
    wanted=$1 text=$2 code=0
    shift 2
    "$gradmill" submit job.json "$@" >said.log 2>&1 || code=$?
    [ $code -eq "$wanted" ] || fail "$* ended with $code"
    grep -q -e "$text" said.log || fail "$* did not say: $text"
}
jobs_are() { [ "$("$gradmill" status --json | grep -c '"job"')" -eq "$1" ] || fail "the broker has not $1 jobs"; }
holds() { # EXPRESSION about the last line of said.log, which is `it`, and its `jobs` by name
    grep '^{' said.log | tail -n 1 | python3 -c 'import json, sys
from decimal import Decimal
it = json.load(sys.stdin)
jobs = {job["name"]: job for job in it["jobs"]}
assert eval(sys.argv[1]), it' "$1" || fail "it is not so that $1"
}

set -- --sweep train.optimizer.lr=1e-4,100,1e-2 --sweep train.seed=1,2
ends 0 '"event":"quote"' "$@" --dry-run --json
holds 'len(jobs) == 6 and Decimal(it["budget"]) == sum(Decimal(job["budget"]) for job in it["jobs"]) > 0'
holds '0 < it["disk_bytes"] < it["broker_disk_bytes"] < it["broker_disk_bytes_high"]'
ends 2 'needs --out' "$@" --budget 5
ends 2 'budget leaves nothing for 6 jobs' "$@" --out runs
ends 7 'to get credits' "$@" --out runs --budget 11
ends 3 'lr-fast: .*train.optimizer.lr' --sweep train.optimizer.lr=1e-3,fast --out runs --budget 5
jobs_are 0

# No job ends without a worker, so Ctrl-C finds three jobs running and the fourth waiting its turn.
set -- "$@" --out runs --budget 6
start sweep submit job.json "$@"
until_true grep -q 'lr-100_seed-2 waits for its turn' sweep.log
until_true grep -q '0 of 6 jobs have ended; .*wait' sweep.log
ends 6 'another gradmill process' "$@"
finish INT sweep
[ "$code" -eq 9 ] || fail "the interrupted sweep ended with $code"
grep -q 'the same command goes on' sweep.log || fail "it did not say how to go on"
ends 4 'belongs to another sweep' --sweep train.optimizer.lr=1e-4 --out runs --budget 6
ends 4 'other settings or data' "$@" --set train.steps=5
jobs_are 3

"$gradmill" cancel runs/lr-1e-4_seed-2 >/dev/null 2>&1 || fail "a subfolder does not name its job"
worker_start house
ends 9 '3 of 6 jobs did not end well' "$@" --json
jobs_are 6
holds '[job["state"] for job in it["jobs"]] == ["done"] * 3 + ["cancelled"] + ["diverged"] * 2'
holds '[job["rank"] for job in it["jobs"]] == [1, 2, 3, None, None, None] and it["jobs"][2]["name"] == "lr-1e-4_seed-1"'
holds 'it["jobs"][0]["loss_validation"] < it["jobs"][1]["loss_validation"]'
holds 'sum(Decimal(job["budget"]) for job in it["jobs"]) == 6'
"$gradmill" status --json | python3 -c 'import decimal, json, sys
assert sum(decimal.Decimal(json.loads(line)["budget"]) for line in sys.stdin) == 6' || fail "the broker has another budget"
"$gradmill" status job_lr-1e-2_seed-2 >/dev/null || fail "the job is not named by its values"
"$gradmill" train job.json --set train.seed=2 --out alone >/dev/null 2>&1 || fail "training alone has failed"
cmp alone/model.safetensors runs/lr-1e-2_seed-2/model.safetensors || fail "the sweep gives other weights than train"
[ "$(grep -o '"training":..1,[0-9]' runs/sweep.html | wc -l)" -ge 3 ] || fail "the page lacks curves"

# Repeating a finished sweep fetches only missing files, and never trains again.
rm runs/lr-1e-2_seed-2/model.safetensors
ends 9 '^ *3  lr-1e-4_seed-1  *done  *8 ' "$@"
[ "$(grep -c fetches said.log)" -eq 1 ] || fail "not just one job was fetched again"
cmp alone/model.safetensors runs/lr-1e-2_seed-2/model.safetensors || fail "lost weights were not fetched again"
jobs_are 6

# Different sequence lengths give different validation samples, so such jobs are ranked separately.
ends 0 'only within their set' --sweep train.seq=8,16 --sweep train.optimizer.lr=1e-4,1e-2 --out sets --budget 2
[ "$(awk '/ done  *8 / { printf "%s %s %s,", $1, $2, $7 }' said.log)" = \
    '1 seq-8_lr-1e-2 1,2 seq-8_lr-1e-4 1,1 seq-16_lr-1e-2 2,2 seq-16_lr-1e-4 2,' ] || fail "the sets are ranked wrongly"

# Continue a stored sweep whose jobs this broker does not know.
tar --no-same-owner -xJf "$here/../stored/sweep1.txz"
ends 8 '^ *1  lr-1e-2  *done' --sweep train.optimizer.lr=1e-2,100 --out stored
jobs_are 10
say "ok: the sweep has kept its budget, and ranked its jobs"

#!/bin/sh
# A site's privacy budget ends after the first of three rounds. The job must fail, and its lost
# rounds must not count as steps anywhere.
# shellcheck disable=SC2119 # none of the arguments
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

echo '{ "model_type": "gradmill-mlp", "inputs": 1, "hidden": [4], "outputs": 2 }' >"$dir/config.json"
awk 'BEGIN { print "person,x,target"; for (i = 0; i < 200; i++) print i "," i "," (i > 100) }' >"$dir/table.csv"
cat >"$dir/policy.json" <<END
{ "buyers": ["$(key_hex requester)"], "epsilon": 4, "delta": 1e-5, "steps": 1, "classes": 2, "columns": { "x": [0, 200] } }
END
card=$("$gradmill" data add table "$dir/table.csv" --policy "$dir/policy.json" --dir "$dir/site1" --json | text_field card)
cat >"$dir/job.json" <<END
{ "version": 3, "name": "short", "model": { "config": "config.json" }, "data": { "kind": "private", "sets": [ "$card" ] },
  "train": { "steps": 3, "batch": 40, "clip_norm": 1, "optimizer": { "name": "sgd", "lr": 0.5 } } }
END

broker_start
worker_start house
worker_start site1
job_submit job
until_true job_says 'rounds lost'
# The job's terms must outlive a restart.
finish TERM broker
broker_start
code=0
ask status "$job" --wait >"$dir/status.txt" 2>&1 || code=$?
[ "$code" -eq 6 ] || fail "status --wait ended with $code: $(cat "$dir/status.txt")"
grep -q 'failed after step 1: not all rounds were trained' "$dir/status.txt" || fail "the cause is not named: $(cat "$dir/status.txt")"
[ "$(job_number step) $(job_number lost_rounds)" = "1 2" ] || fail "status counts lost rounds"

ask fetch "$job" --out "$dir/fetched" --json >"$dir/fetch.txt" 2>&1 || fail "fetch ended with $?"
[ "$(number_field step <"$dir/fetch.txt")" = 1 ] || fail "fetch counts lost rounds: $(cat "$dir/fetch.txt")"
grep -q 'Steps: 1 of 3' "$dir/fetched/README.md" || fail "the model card counts lost rounds"
grep -q 'Noisy steps at each site: at most 3' "$dir/fetched/README.md" || fail "the model card understates what sites may have released"
say "ok: lost rounds are no steps, and fail the job"

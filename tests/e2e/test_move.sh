#!/bin/sh
# A half-finished job moves to another broker, which knows neither the first broker nor its workers.
# It must give the weights of local training there, and show the losses of all its steps.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

refused() { # CODE TEXT VERB WORDS...: to the requester
    expected=$1
    text=$2
    shift 2
    code=0
    ask "$@" >"$dir/refused.out" 2>&1 || code=$?
    { [ "$code" -eq "$expected" ] && grep -q "$text" "$dir/refused.out"; } ||
        fail "$*: ended with $code, not $expected and \"$text\": $(cat "$dir/refused.out")"
    say "ok: refused, $code: $(cat "$dir/refused.out")"
}

job_write moved 60 2 0.2 64
train_alone moved
# shellcheck disable=SC2119 # without options
broker_start
worker_start house
worker_start a
job_submit moved
until_true job_at 20
ask fetch "$job" --state --out "$dir/way" --json >"$dir/taken.json" || fail "the job was not taken"
step=$(number_field step <"$dir/taken.json")
[ "$step" -ge 20 ] || fail "it was taken at step $step"
refused 4 'exists already' fetch "$job" --state --out "$dir/way"
job_wait
refused 7 'the job is done' fetch "$job" --state --out "$dir/late"
for name in a house broker; do
    finish TERM $name
done

# Start an unrelated broker, with a new key and other workers.
rm -rf "$dir/broker" "$dir/house" "$dir/a" "$dir"/broker.key* "$dir"/a.key*
key_make broker
# shellcheck disable=SC2119 # without options
broker_start
refused 2 'either a job file or --state' submit "$dir/moved.json" --state "$dir/way"
refused 4 'no job was fetched there' submit --state "$dir"
cp -R "$dir/way" "$dir/newer"
sed 's|on its way/1|on its way/4|' "$dir/way/job.state" >"$dir/newer/job.state"
refused 3 'written by a newer gradmill' submit --state "$dir/newer"
cp -R "$dir/way" "$dir/torn"
rm "$dir"/torn/blobs/*
refused 4 'fetch the job again' submit --state "$dir/torn"

job=$(ask submit --state "$dir/way" --json | text_field job)
[ -n "$job" ] || fail "the job was not taken over"
job_at "$step" || fail "it began anew, at step $at"
worker_start house
worker_start b
job_wait
same_params "a job that moved after step $step"
[ "$(job_number single_steps)" -ge "$step" ] || fail "the steps before the move count as confirmed"
grep -q 'came with a moved state' "$dir/fetched/README.md" || fail "the model card does not name the move"
same_losses moved || fail "its losses are not those of the job alone"
say "ok: it took its losses along"

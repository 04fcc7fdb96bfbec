#!/bin/sh
# Tests a DiLoCo job from the buyer's side: the status says what it waits for, its weights and
# checkpoints can be fetched, and its last round can be recomputed.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=auto

prints() { # TEXT VERB WORDS...
    text=$1
    shift
    ask "$@" >"$dir/printed.log" 2>&1 || fail "$* ended with $?"
    grep -q -e "$text" "$dir/printed.log" || fail "$* did not print \"$text\""
}

diloco_write job 14 2 4
sed -i 's/"seed": 3,/& "save_every": 4, "eval_every": 4,/' "$dir/job.json"
train_alone job
# shellcheck disable=SC2119 # without options
broker_start
ask submit "$dir/job.json" --dry-run | grep -q 'about [1-9].* of evidence' || fail "a free broker's quote has no evidence"
job_submit job
until_true job_says '^waits for a trusted worker .*the initial state'
worker_start house --no-segments
until_true job_says '^waits for a worker .*1 connected device offers no segments; round 1 of 4: 0 of 2 replicas delivered, 2 waiting'
prints 'in each round 2 replicas take 4 inner steps' explain "$job"
prints '"step":0,"steps":4,"replicas":2,"inner_steps":4' status --json

finish TERM house
worker_start a
worker_start b
until_true job_says '^waits for a trusted worker .*the outer step of round 1'
worker_start house --no-segments
job_wait
same_params "two replicas"
same_losses job || fail "its losses are not those of the job alone"
grep -q DiLoCo "$dir/fetched/README.md" || fail "the model card does not name DiLoCo"
prints 'done  *round 4/4' status
prints 'after round 2' fetch "$job" --step 2 --out "$dir/second"
prints 'after round' fetch "$job" --best --out "$dir/best"
cmp "$dir/best/model.safetensors" "$dir/alone-job/best/model.safetensors" || fail "the best weights differ"

prints 'round 4, recomputed in full, gives the job.s weights' verify "$job" --replay 2 --job "$dir/job.json"
grep -q '^segments  *28 inner steps' "$dir/printed.log" || fail "verify counts other steps than 2 times 14"
prints '"replicas":0,.*"diloco":{"replicas":2,"inner_steps":4}' verify "$job" --json

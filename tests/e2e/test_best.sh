#!/bin/sh
# Tests early stopping with a job that overfits random letters. It must stop at the same step
# locally, in shards and in segments, even if it moves to another broker, and its best weights and
# checkpoints can be fetched.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

same_model() { # FOLDER OPTION...: that of the job alone, and what fetch gives
    folder=$1
    shift
    ask fetch "$job" --out "$dir/earlier" --overwrite "$@" >"$dir/fetch.out" 2>&1 || fail "fetch $*: $(cat "$dir/fetch.out")"
    cmp "$dir/earlier/model.safetensors" "$dir/alone-job/$folder/model.safetensors" || fail "fetch $*: not $folder"
}

same_end() { # WHAT
    job_wait
    same_params "$1"
    same_losses job || fail "$1: its losses are not those of the job alone"
    job_text text | grep -q 'stopped early' || fail "$1: status says $(job_text text)"
    same_model best --best
    same_model "checkpoint-$saved" --step "$saved"
    ask verify "$job" --replay 2 >"$dir/verify.log" 2>&1 || fail "$1: verify --replay: $(cat "$dir/verify.log")"
}

awk 'BEGIN { for (i = 0; i < 300; i++) { x = (x * 75 + 74) % 65537; printf "%c", 97 + x % 6 } }' >"$dir/text.txt"
job_write job 500 2 0
sed -i 's/"seed": 3,/& "eval_every": 5, "early_stopping": 16, "save_every": 7,/' "$dir/job.json"
train_alone job
best=$(number_field best_step <"$dir/alone.json")
saved=$(((best + 79) / 7 * 7))

broker_start --segments never
worker_start house --no-segments
worker_start a
job_submit job
until_true job_at $((best + 6))
finish TERM house
ask fetch "$job" --state --out "$dir/way" >/dev/null || fail "the job was not taken"
worker_start house --no-segments
same_end "in shards"
same_model .
grep -q "step $best was better" "$dir/fetch.out" || fail "fetch says $(cat "$dir/fetch.out")"
! ask fetch "$job" --step 3 --out "$dir/never" 2>"$dir/fetch.out" || fail "a step that is not kept was fetched"
grep -q "only those of steps .*$best," "$dir/fetch.out" || fail "fetch says $(cat "$dir/fetch.out")"

for name in a house broker; do
    finish TERM $name
done
rm -rf "$dir/broker" "$dir/house" "$dir/a"
broker_start --segments always
worker_start house --no-segments
worker_start a
job=$(ask submit --state "$dir/way" --json | text_field job)
same_end "moved, and in segments"
# Submit the same saved job as an earlier release wrote it, with job.state in version 2 and a best
# state.
mkdir "$dir/stored"
tar -xJf "$(dirname "$0")/../stored/job-state2.txz" -C "$dir/stored" --no-same-owner
job=$(ask submit --state "$dir/stored" --json | text_field job)
same_end "moved from a stored folder"
job_submit job
same_end "in segments"
grep -q ': ran [0-9]* step' "$dir/a.log" || fail "no segment was run"

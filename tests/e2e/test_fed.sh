#!/bin/sh
# Uses real workers to test "fed" jobs, whose buyer supplies each step's data while they run: GRPO
# from recorded rollouts, generation and scoring.
# shellcheck disable=SC1091,SC2034,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"
export spot_checks=yes
stored=$(dirname "$0")/../stored/rollouts1
cp "$stored"/* "$dir/"
alone=$(cat "$stored/params")

feed() { # JOB-FILE FOLDER [OPTIONS]
    file=$1 out=$2
    shift 2
    rm -rf "$dir/fetched"
    job=$(ask submit "$dir/$file.json" --out "$dir/$out" --budget 100 --json "$@" 2>"$dir/$out.log" | text_field job)
    [ -n "$job" ] || fail "$file was not fed to its end"
}
grpo() { # FOLDER [OPTIONS]
    out=$1
    shift
    feed job "$out" --set objective.record=rollouts.jsonl "$@"
    same_params "$out"
    # The stored run "fed" goes on with the record in its own folder.
    if [ "$out" = fed ]; then kept=$out; else kept=$out.private; fi
    cmp "$dir/$kept/rollouts.jsonl" "$stored/rollouts.jsonl" || fail "$out has another record"
}
refused() { # TEXT ARGUMENTS
    text=$1
    shift
    ! ask "$@" >"$dir/refused.txt" 2>&1 || fail "$* was not refused"
    grep -q -e "$text" "$dir/refused.txt" || fail "$*: $(cat "$dir/refused.txt")"
}

# This stored broker state already has the job, with the data of two of its three steps.
tar -C "$dir" --no-same-owner -xJf "$stored/../store11-fed.txz"
broker_start --segments auto --price 1000000
refused 'needs --out' submit "$dir/job.json" --set objective.record=rollouts.jsonl --budget 100
refused 'GRPO needs rewards' submit "$dir/job.json" --out "$dir/unrewarded" --budget 100
worker_start house --no-segments # for the first weights

# While no device suits the job, its status says what it needs. Ctrl-C in `submit` leaves the job
# running, and says so.
start unfed submit "$dir/job.json" --set objective.record=rollouts.jsonl --set verify.replicate=0.01 --out "$dir/single" --budget 100 \
    --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
until_true grep -q 'runs for as long as it is fed' "$dir/unfed.log"
job=$(sed -n 's/.*job \([0-9a-f]*\) runs for.*/\1/p' "$dir/unfed.log")
until_true job_says 'with at least [0-9]* MiB on a GPU.*1 connected device offers no segments'
finish INT unfed
[ "$code" = 9 ] || fail "Ctrl-C ended submit with $code"
grep -q 'the same submit goes on with it, and gradmill cancel' "$dir/unfed.log" || fail "Ctrl-C says nothing"

worker_start a --json
until_true worker_ready a

grpo fed
[ "$(ask status --json | grep -c '"job"')" = 2 ] || fail "the stored job was not continued"
grpo single
ask verify "$job" 2>&1 | grep -q 'tokens of those steps were not checked' || fail "one key's tokens pass as checked"
cost=$(job_text cost) first=$job
grpo single --redo 50%
grep -q 'keeps the budget and options' "$dir/single.log" || fail "changed options are dropped without a word"
ask verify "$job" --job "$dir/job.json" >/dev/null 2>&1 || fail "verify --job ended with $?"
[ "$job $(job_text cost)" = "$first $cost" ] || fail "the same submit has paid twice"
refused 'belongs to another run' submit "$dir/job.json" --set objective.record=rollouts.jsonl \
    --set train.seed=9 --out "$dir/single" --budget 100

# A generation job must give the same answers as `gradmill generate`, and a scoring job their
# log-probabilities.
"$gradmill" train "$dir/job.json" --set objective.record=rollouts.jsonl --out "$dir/model" >/dev/null 2>&1 || fail "no model"
"$gradmill" generate "$dir/model" --prompts "$dir/prompts.jsonl" --answers 3 --tokens 5 --seed 4 --job-version 1 \
    >"$dir/local.jsonl" 2>/dev/null || fail "no local answers"
cat >"$dir/generate.json" <<END
{"version": 1, "name": "answers", "model": {"base": "model"}, "data": {"kind": "text", "path": "prompts.jsonl"},
 "objective": {"name": "generate", "answers": 3, "tokens": 5}, "train": {"seed": 4, "batch": 12}}
END
mkdir "$dir/taken"
echo mine >"$dir/taken/answers.jsonl"
refused 'belongs to another run' submit "$dir/generate.json" --out "$dir/taken" --budget 100
feed generate answers
grep -q '3 of 3 steps, so their tokens were not checked' "$dir/answers.log" || fail "$(cat "$dir/answers.log")"
(cd "$dir" && ask explain answers >/dev/null) || fail "a folder hides the job of its name"
refused 'cannot be moved' fetch "$job" --state --out "$dir/moved"
cmp "$dir/local.jsonl" "$dir/answers/answers.jsonl" || fail "a job gives other answers than generate"
line=$(tail -n 1 "$dir/local.jsonl")
list_field() { sed "s/.*\"$1\":\[\([^]]*\)\].*/\1/"; }
echo "{\"prompt\": [9,$(echo "$line" | list_field tokens)]}" >"$dir/texts.jsonl"
feed generate scores --set data.path=texts.jsonl --set objective.tokens=0 --set objective.answers=1
cost=$(job_text cost)
feed generate one --set data.path=texts.jsonl --set objective.tokens=0 --set objective.answers=1 --set train.batch=1
[ "$(job_text cost)" = "$cost" ] || fail "rows without a prompt have cost $cost"
[ "$(list_field prompt_logprobs <"$dir/scores/answers.jsonl")" = "$(echo "$line" | list_field logprobs)" ] ||
    fail "the scores are not the log-probabilities of the answer"
say "ok: generation and scoring"

worker_start b
grpo twins --set verify.replicate=1
[ "$(job_number single_steps)" = 0 ] || fail "a step had no twin"
worker_leave a b

# This worker falsifies one sampled token in each step. Recorded rollouts would expose that, but a
# generation job has none, so a second worker must.
is_banned() { grep -q "key $(key_hex forger) is banned" "$dir/broker.log"; }
has_forged() { is_banned || grep -q ': ran ' "$dir/forger.log"; }
worker_start forger --lie token
# A cancelled job withholds the false tokens, also once their worker is banned for another job.
key_make absent
answers_withheld() {
    ! ask submit "$dir/generate.json" --out "$dir/withheld" --budget 100 --second "$dir/absent.key.pub" 2>"$dir/withheld.log" &&
        [ -f "$dir/withheld/answers.jsonl" ] && [ ! -s "$dir/withheld/answers.jsonl" ]
}
answers_withheld &
feeder=$!
until_true eval "is_banned || ask status --json | grep -q '\"withheld_steps\":3'"
ask cancel --all >/dev/null 2>&1
wait "$feeder" || fail "a cancelled job gives unconfirmed answers: $(cat "$dir/withheld.log")"
: >"$dir/forger.log"

feed generate forged --second "$dir/b.key.pub" &
feeder=$!
until_true has_forged
worker_start b
until_true is_banned
"$gradmill" verify "$dir"/broker/fraud/*.fraud >"$dir/proof.txt" || fail "the false token left no fraud proof"
grep -q sample "$dir/proof.txt" || fail "the proof is about something else: $(cat "$dir/proof.txt")"
worker_start a
wait "$feeder" || fail "the forged job did not end"
cmp "$dir/local.jsonl" "$dir/forged/answers.jsonl" || fail "the buyer has kept a false token"
answers_withheld || fail "a ban has released the forger's answers: $(cat "$dir/withheld.log")"
say "ok: a false token ends in a fraud proof"

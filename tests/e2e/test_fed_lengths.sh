#!/bin/sh
# Tests GRPO and generation jobs of version 3, whose buyer feeds in each step's data. They must give
# the same hash as a local run, cost only what the lengths of their answers need, and be verified as
# strictly as earlier versions.
# shellcheck disable=SC1091,SC2034,SC2154
. "$(dirname "$0")/market.sh"
market_open "$1"
export spot_checks=yes
stored=$(dirname "$0")/../stored/rollouts3
cp "$stored"/* "$dir/"
alone=$(cat "$stored/params")

feed() { # JOB-FILE FOLDER [OPTIONS]
    file=$1 out=$2
    shift 2
    rm -rf "$dir/fetched"
    job=$(ask submit "$dir/$file.json" --out "$dir/$out" --budget 100 --json "$@" 2>"$dir/$out.log" | text_field job)
    [ -n "$job" ] || fail "$file was not fed to its end"
}
holds() { awk "BEGIN { exit !($1) }"; }

"$gradmill" train "$dir/job.json" --set objective.record=rollouts.jsonl --out "$dir/model" --json 2>/dev/null |
    grep -q "$alone" || fail "the local run has another hash"
"$gradmill" generate "$dir/model" --prompts "$dir/prompts.jsonl" --answers 4 --tokens 200 >"$dir/local.jsonl" 2>/dev/null ||
    fail "no local answers"
cat >"$dir/generate.json" <<END
{"name": "answers", "model": {"base": "model"}, "data": {"kind": "text", "path": "prompts.jsonl"},
 "objective": {"name": "generate", "answers": 4, "tokens": 200}, "train": {"batch": 12}}
END

# A trusted worker's results are never recomputed, so these costs do not depend on chance.
broker_start --segments auto --price 1000000
operate credit "$dir/requester.key.pub" 1000 >/dev/null 2>&1 || fail "no credits"
worker_start house
feed generate short
short=$(job_text cost)
feed generate long --set objective.tokens=800
long=$(job_text cost)
for run in short long; do
    cmp "$dir/local.jsonl" "$dir/$run/answers.jsonl" || fail "the $run limit gives other answers than generate"
done
holds "$long > 0 && $long <= 1.5 * $short" || fail "the same answers cost $short, and $long under four times the limit"
quote() { ask submit "$dir/generate.json" --set objective.tokens=800 --dry-run --json "$@" 2>/dev/null; }
low=$(quote | text_field cost_low) high=$(quote | text_field cost)
holds "$low > 0 && $low <= $long && $long < $high" || fail "$long is not within the quote of $low to $high"
[ "$high" = "$(quote --set version=2 | text_field cost)" ] || fail "the ceiling is not the price of version 2"
say "ok: $short and $long credits, with a quote of $low to $high"

# Prints the quote's lowest cost. It must reflect that evaluating one held-out prompt costs less
# than a step, and that early stopping may leave few steps.
grpo_low() {
    ask submit "$dir/job.json" --set objective.record=rollouts.jsonl --dry-run --json "$@" >"$dir/quote.json" 2>/dev/null
    text_field cost_low <"$dir/quote.json"
}
low=$(grpo_low)
set -- --set data.validation=0.2 --set train.eval_every=1
holds "$low > 0 && $(grpo_low "$@") < 1.5 * $low" || fail "evaluations count as whole steps"
holds "$(grpo_low "$@" --set train.steps=300 --set train.early_stopping=1) < 1.5 * $low" ||
    fail "the least cost is above that of a job which stops after two steps"
grep -q 'With early stopping' "$dir/quote.json" || fail "the quote does not mention early stopping"
worker_leave house

# Both workers have new keys without a reputation, so every step is audited.
worker_start house --no-segments
worker_start a
worker_start b
feed job twins --set objective.record=rollouts.jsonl --set verify.replicate=1
same_params "GRPO under two keys"
[ "$(job_number single_steps)" = 0 ] || fail "a step had no twin"
worker_leave a b

# The cheating worker's false token replaces an end token, so the answer is cut short.
is_banned() { grep -q "key $(key_hex forger) is banned" "$dir/broker.log"; }
has_forged() { is_banned || grep -q ': ran ' "$dir/forger.log"; }
worker_start forger --lie token
feed generate forged --second "$dir/b.key.pub" &
feeder=$!
until_true has_forged
worker_start b
until_true is_banned
"$gradmill" verify "$dir"/broker/fraud/*.fraud >/dev/null || fail "the false token left no fraud proof"
worker_start a
wait "$feeder" || fail "the forged job did not end"
cmp "$dir/local.jsonl" "$dir/forged/answers.jsonl" || fail "the buyer has kept a false token"
say "ok: a shortened answer ends in a fraud proof"

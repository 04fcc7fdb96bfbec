#!/bin/sh
# Tests `gradmill simulate`: equal seeds must give equal runs, and each option must have the
# expected effect on the results.
set -eu
gradmill=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

awk 'BEGIN { for (i = 0; i < 2000; i++) print "line", i, "of many" }' >"$dir/text.txt"
cat >"$dir/config.json" <<END
{ "model_type": "gpt2", "vocab_size": 256, "n_positions": 32, "n_embd": 64, "n_layer": 2, "n_head": 2,
  "activation_function": "gelu_new", "layer_norm_epsilon": 1e-5, "resid_pdrop": 0, "embd_pdrop": 0, "attn_pdrop": 0 }
END
cat >"$dir/job.json" <<END
{ "version": 1, "name": "planned", "model": { "config": "config.json", "init_seed": 7 },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0.1 },
  "train": { "steps": 12, "batch": 64, "seq": 32, "shards": 16, "seed": 3,
             "optimizer": { "name": "adamw", "lr": 1e-3 }, "schedule": { "name": "constant" } } }
END
cp "$dir/job.json" "$dir/planned.json"
cp "$dir/config.json" "$dir/planned-config.json"

# simulate [OPTIONS]: simulates the job to its end, and saves the results in $dir/out.json.
simulate() {
    "$gradmill" simulate "$dir/job.json" --json "$@" >"$dir/out.json" || fail "simulate $* ended with $?"
    grep -q '"state":"done"' "$dir/out.json" || fail "simulate $*: $(cat "$dir/out.json")"
}

figure() { sed -n "s/.*\"event\":\"$1\".*\"$2\":\([^,}]*\).*/\1/p" "$dir/out.json"; }
less() { awk "BEGIN { exit !($1 < $2) }"; }

simulate --workers 40 --gflops 1 --price 2
cp "$dir/out.json" "$dir/first.json"
plenty=$(figure job seconds)
cost=$(figure job credits)
grep -q '"explanation":"it runs in ' "$dir/out.json" || fail "no word about the mode: $(cat "$dir/out.json")"
less 0 "$cost" || fail "with a price the job costs $cost"
simulate --workers 40 --gflops 1 --price 2
cmp "$dir/out.json" "$dir/first.json" || fail "equal seeds give other markets"
simulate --workers 40 --gflops 1 --price 2 --seed 2
! cmp -s "$dir/out.json" "$dir/first.json" || fail "the seed changes nothing"

# More workers are faster, once the job outlasts the replays of their new keys and no message is lost.
pool() { simulate --workers "$1" --gflops 1 --house-gflops 1 --identical --segments never --loss 0 --set train.steps=40; }
pool 2
few=$(figure job seconds)
pool 8
less "1.2 * $(figure job seconds)" "$few" || fail "two workers take $few s, eight $(figure job seconds)"

# The results separate computing time from transfer time, and uploads from downloads.
one() { simulate --workers 1 --gflops 1 --house-gflops 1 --identical --segments never --loss 0 "$@"; }
one
fast=$(figure job seconds)
share=$(figure simulated computing_share)
alone=$(figure job alone_seconds)
{ less 0 "$share" && less "$share" "$(figure simulated computing) * 1.1"; } || fail "useful time: $(cat "$dir/out.json")"
one --gflops 2
less "($alone - 2 * $(figure job alone_seconds)) ^ 2" 1e-9 || fail "twice the speed: $(cat "$dir/out.json")"
one --up 2Mbit
{ less "$fast" "$(figure job seconds)" && less "$(figure simulated computing_share)" "$share" &&
    less "2 * $(figure simulated computing)" "$(figure simulated transferring)"; } || fail "a slow uplink: $(cat "$dir/out.json")"
cp "$dir/out.json" "$dir/first.json"
one --line 250000 --down 5MiB
cmp "$dir/out.json" "$dir/first.json" || fail "--up and --down do not take the place of --line"
simulate --workers 4 --copies 3
[ "$(grep -c '"event":"job".*"state":"done"' "$dir/out.json")" -eq 3 ] || fail "three copies: $(cat "$dir/out.json")"
simulate --workers 4 --set train.steps=5
[ "$(figure job step)" -eq 5 ] || fail "--set: $(cat "$dir/out.json")"

# The text report compares with one worker, says whether the broker chose shards or segments, and
# explains an unfinished job.
"$gradmill" simulate "$dir/job.json" --workers 4 --segments always >"$dir/out.txt"
{ grep -q 'done after [0-9]*\.[0-9] .*, [0-9.]* times as long as on one worker' "$dir/out.txt" &&
    grep -q '^  *it runs in segments, because' "$dir/out.txt"; } || fail "a finished job: $(cat "$dir/out.txt")"
sed -n 2p "$dir/out.txt" | grep -q 'replicas no: ' || fail "the advice is not first: $(cat "$dir/out.txt")"
"$gradmill" simulate "$dir/job.json" --workers 4 --segments never --set name=a-rather-long-name >"$dir/out.txt"
{ grep -q '^a-rather-long-name done after' "$dir/out.txt" && ! grep -q 'steps left' "$dir/out.txt"; } ||
    fail "a long name: $(cat "$dir/out.txt")"
"$gradmill" simulate "$dir/job.json" --workers 4 --memory 1KiB --house-memory 1KiB --for 5m >"$dir/out.txt"
grep -q 'waits for a .*worker with .* MiB of memory' "$dir/out.txt" || fail "an unfinished job: $(cat "$dir/out.txt")"

# A gradient takes 4.6 s over the broker's link and a tenth of a second to compute, so uploads queue
# and saturate the link. A provider downloads the weights for its first shard of a step, and uploads
# a gradient and an audit's answer, each about as large. So the broker sends about half as much as
# it receives, and 0.4 allows for every fifth shard being a provider's second. Nothing is sent
# before the first lease, so neither direction is ever busy for the whole time.
thin="--workers 40 --gflops 1 --house-gflops 1 --broker-line 100KiB --segments never"
shares_check() { # WHAT
    { less "$(figure simulated line_in)" 1 && less "$(figure simulated line_out)" 1; } ||
        fail "$1: the line carries more than it can: $(cat "$dir/out.json")"
}
for seed in 1 2 3 4 5 6; do
    # shellcheck disable=SC2086 # These are several options.
    simulate $thin --seed $seed
    less "$plenty" "$(figure job seconds)" || fail "seed $seed: a thin line holds nobody up"
    less 0.9 "$(figure simulated line_in)" || fail "seed $seed: a thin line is not full"
    less "0.4 * $(figure simulated line_in)" "$(figure simulated line_out)" || fail "seed $seed: a thin line is not in use"
    shares_check "seed $seed"
done
# This run ends during its first step, and transfers that are still queued must not count as used
# bandwidth.
# shellcheck disable=SC2086
"$gradmill" simulate "$dir/job.json" --json $thin --for 20s >"$dir/out.json"
shares_check "an unfinished job"

simulate --workers 40 --gflops 1 --segments never --liars 10 --trouble 20s --stay 1m --loss 20
less 0 "$(figure simulated banned)" || fail "no liar is banned"
less 0 "$(figure simulated left)" || fail "nobody leaves"

# A federated job, whose data stays with three workers and whose individual results are hidden by
# secure aggregation.
sets=
for site in 1 2 3; do
    key=$("$gradmill" data key --dir "$dir/site$site") || fail "site $site has no key"
    sets="$sets${sets:+, }\"s$site:f32[4]:2:100:$(printf %064d "$site"):$key\""
done
echo '{ "model_type": "gradmill-mlp", "inputs": 4, "hidden": [8], "outputs": 2 }' >"$dir/config.json"
cat >"$dir/job.json" <<END
{ "version": 1, "name": "hidden", "model": { "config": "config.json" }, "data": { "kind": "private", "sets": [ $sets ] },
  "train": { "steps": 4, "batch": 30, "rounds": { "lr": 0.5, "combine": "secure" }, "optimizer": { "name": "sgd", "lr": 1 } } }
END
simulate --workers 3 --gflops 1 --loss 0 --trouble 0
less "$(figure job seconds)" 30 || fail "sites were waited for: $(cat "$dir/out.json")"

code=0
"$gradmill" simulate "$dir/job.json" --workers 0 2>"$dir/error.txt" || code=$?
{ [ "$code" -eq 2 ] && grep -q -- "--workers" "$dir/error.txt"; } || fail "no workers: exit code $code, $(cat "$dir/error.txt")"
echo "ok: few workers, thin lines and liars show"

# A job that divides its shards between two profiles has two gradient programs.
cp "$dir/planned-config.json" "$dir/config.json"
sed 's|"name": "planned",|& "profile": { "tensor25/2": 12, "tensor24/2": 4 },|' "$dir/planned.json" >"$dir/job.json"
simulate --workers 4

sed 's/"steps": 12,/& "eval_every": 1, "early_stopping": 1,/' "$dir/planned.json" >"$dir/job.json"
simulate --workers 4
[ "$(figure job step)" -eq 12 ] || fail "made-up losses stopped the job: $(cat "$dir/out.json")"

# An interrupted simulation reports how far it came, in the form that was asked for.
mkfifo "$dir/trace"
"$gradmill" simulate "$dir/planned.json" --set train.steps=1000000 --workers 4 --json --trace >"$dir/out.json" 2>"$dir/trace" &
while read -r second _; do
    if [ "${second%.*}" != 0 ] && [ -z "${stopped:-}" ]; then
        kill $!
        stopped=yes
    fi
done <"$dir/trace"
! wait $! || fail "an interrupted simulation ended with 0"
[ "$(figure job step)" -lt 1000000 ] || fail "an interrupted simulation printed: $(cat "$dir/out.json")"

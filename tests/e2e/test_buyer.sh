#!/bin/sh
# What a buyer sees of the checks, and what a buyer can check alone: results that are drawn here are
# computed again here, and the step that they make up gives the job's weights; a job is held to its
# file; and a broker that lies is found out, whether it looked away itself or doctored its books.
. "$(dirname "$0")/market.sh"
market_open "$1"
doctor=$2

checks_field() { sed -n "s/.*\"$1\": *\"\{0,1\}\([0-9a-z.-]*\).*/\1/p" "$dir/checks.json" | tail -n 1; }

checks() { # [OPTIONS]: into $dir/checks.json, the exit code into $code
    code=0
    ask verify "$job" --json --threads 1 "$@" >"$dir/checks.json" 2>"$dir/checks.err" || code=$?
}

found_out() { # WHAT, WORDS: the buyer is told
    [ "$code" -eq 7 ] || fail "$1: verify ended with $code: $(cat "$dir/checks.err")"
    grep -q "$2" "$dir/checks.err" || fail "$1: the buyer is told: $(cat "$dir/checks.err")"
    say "ok: $1: found out"
}

market_end() {
    for name in honest house broker; do
        [ -f "$dir/$name.pid" ] && finish TERM $name
    done
}

job_write bought 10 4 0.2
broker_start --replay-first 0 # so that chance decides
worker_start house
worker_start honest
until_true grep -q 'slot 0' "$dir/honest.log"
job_submit bought
job_wait

checks --replay 4 --job "$dir/bought.json"
[ "$code" -eq 0 ] || fail "verify ended with $code: $(cat "$dir/checks.err")"
[ "$(checks_field results)" -gt 0 ] || fail "no results are counted: $(cat "$dir/checks.json")"
[ "$(checks_field tiles)" -gt 0 ] || fail "no tiles are counted: $(cat "$dir/checks.json")"
[ "$(checks_field right)" -eq 4 ] || fail "an honest result is called wrong"
[ "$(checks_field weights)" = right ] || fail "the last step does not give the weights"
say "ok: the last step is computed again by the buyer, and gives the job's weights"

checks --replay 1 --job "$dir/bought.json"
[ "$code" -eq 0 ] && [ "$(checks_field right)" -eq 1 ] && [ "$(checks_field weights)" = unknown ] ||
    fail "one result says more than it can: $(cat "$dir/checks.json")"

sed 's/"seed": 3/"seed": 4/' "$dir/bought.json" >"$dir/other.json"
checks --replay 1 --job "$dir/other.json"
found_out "another job's recipe" "another recipe"
checks --job "$dir/other.json"
found_out "another job's recipe, without a replay" "another recipe.*--set"

ask verify "$job" >"$dir/checks.txt" || fail "verify ended with $?"
grep -q '^wrong work  below .* 95 % confidence' "$dir/checks.txt" || fail "no bound is printed: $(cat "$dir/checks.txt")"

# Honest results, shown for what they are not.
market_end
cp -R "$dir/broker" "$dir/books"
for lie in "repeat:shows one result for gradients" "swap:a result of another task" \
    "stale:not what its last step gives" "lose:4 of 4 results are not right.*gone"; do
    rm -rf "$dir/broker"
    cp -R "$dir/books" "$dir/broker"
    "$doctor" "$dir/broker" "${lie%%:*}" || fail "the doctor failed"
    broker_start
    checks --replay 4
    found_out "a broker with doctored books, ${lie%%:*}" "${lie#*:}"
    market_end
done

# A broker whose own worker lies: nobody there would say so.
rm -rf "$dir/broker" "$dir/house" "$dir/honest"
job_write rotten 4 4 0
broker_start
worker_start house --lie scaled
job_submit rotten
job_wait
checks --replay 4 --job "$dir/rotten.json"
found_out "a broker that lies for itself" "differs from the recomputed result; signed by $(key_hex house)"
ask verify "$job" --replay 4 --threads 1 >"$dir/checks.txt" 2>/dev/null
grep -q '^WRONG .*differs from the recomputed result' "$dir/checks.txt" || fail "the text says nothing of it"
grep -q '^yours .* of step [0-9]* (counted from 0) were' "$dir/checks.txt" || fail "the text does not say how steps are counted"

#!/bin/sh
# The quote and the reports state how much of a job's work audits cannot check, and such a job waits
# for a replay. The same holds for a job loaded from a database of store version 17.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/e2e/unreached.sh
. "$(dirname "$0")/unreached.sh"
market_open "$1"
export spot_checks=yes
wide_write
train_alone wide
wide_strand

states() { # VERB...
    ask "$@" >"$dir/said.txt" 2>&1
    tr -s '\n ' ' ' <"$dir/said.txt" | grep -q "About $percent % of the work is beyond the reach of audits.* has a price, their pay waits for it" ||
        fail "$1 says: $(cat "$dir/said.txt")"
}
percent_of() { sed -n 's/.*"unaudited":\([0-9.]*\),.*/\1/p' | awk '{ printf "%.1f", 100 * $1 }'; }

replay_finishes() {
    worker_start b
    job_wait
    same_params "$1"
    ask verify "$job" --json | grep -q '"segment_replayed":1,"segment_unreplayed":0' || fail "$1: no replay is reported"
    for name in b house broker; do
        finish TERM $name
    done
}

percent=$(ask submit "$dir/wide.json" --dry-run --json | percent_of)
[ "${percent%.*}" -ge 80 ] || fail "only $percent % are unreached"
[ "$(ask status "$job" --json | percent_of)" = "$percent" ] || fail "the broker and the quote disagree"
ask status "$job" | grep -q "$percent % unaudited" || fail "the status lacks the share"
grep -q "About $percent % of the work" "$dir/submit.txt" || fail "submit says: $(cat "$dir/submit.txt")"
states submit "$dir/wide.json" --dry-run
states explain "$job"
states verify "$job"
finish TERM a
replay_finishes "a job that audits hardly reach"

rm -r "$dir/broker" "$dir/fetched" "$dir/b" "$dir/house"
tar -C "$dir" --no-same-owner -xJf "$(dirname "$0")/../stored/store17-unreached.txz"
job=$(cat "$dir/job.txt")
broker_start --segments always --price 1
worker_start house --no-segments
states explain "$job"
replay_finishes "the stored job"

# With DiLoCo, each of the two workers has to replay the replicas that the other one computed.
rm -r "$dir/broker" "$dir/fetched"
sed 's/"steps": 1, "batch": 1, "shards": 1/"steps": 2, "batch": 2, "shards": 2, "diloco": { "replicas": 2, "inner_steps": 1 }/' \
    "$dir/wide.json" >"$dir/rounds.json"
train_alone rounds
broker_start --segments always --price 1
worker_start house --no-segments
worker_start a
worker_start b
operate credit "$dir/requester.key.pub" 1 >/dev/null || fail "no credits"
quote=$(ask submit "$dir/rounds.json" --dry-run --json | text_field cost)
job=$(ask submit "$dir/rounds.json" --budget 1 --json | text_field job)
job_wait
same_params "DiLoCo"
ask verify "$job" --json | grep -q '"segment_unreplayed":0' || fail "a replica was not replayed"
# The cost may exceed the quote by half, because a late replica may be run twice and both runs are
# paid.
awk -v quote="$quote" -v cost="$(job_text cost)" -v pay="$(add "$(account_of a earned)" "$(account_of b earned)")" \
    'BEGIN { exit !(quote > 0 && cost > 0.99 * quote && cost < 1.51 * quote && pay > 0.99 * cost && pay <= cost) }' ||
    fail "the quote of $quote, the cost of $(job_text cost) and the pay disagree"

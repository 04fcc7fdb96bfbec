#!/bin/sh
# With default settings, two new providers beside an equally fast trusted worker earn at least half of a small job's
# price. The status page shows the rest as the trusted worker's.
# shellcheck disable=SC1091,SC2034,SC2154 # what market.sh sets and reads
GM_E2E_TWINS=yes
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=auto
# An update is priced by the bytes that it moves, which outweighs a gradient of under about 250 tokens.
job_write job 100 1 0.05 64
sed -i 's/"version": 1, //; s/"verify": {[^}]*}, //; s/, "validation": 0.1//' "$dir/job.json"
train_alone job
page=127.0.0.1:$(port_from $((port + 2)))
broker_start --price 1000000 --http "$page"
for name in house a b; do
    worker_start $name
    until_true grep -q 'no task' "$dir/$name.log"
done
operate credit "$dir/requester.key.pub" 1000 >/dev/null 2>&1 || fail "no credits came in"
job=$(ask submit "$dir/job.json" --budget 100 --json | text_field job)
job_wait
same_params "beside a trusted worker"

earned() { page_get broker "http://$page/v1/workers?filter=$(key_hex "$1")" | text_field earned; }
cost=$(job_text cost) providers=$(add "$(earned a)" "$(earned b)") operator=$(earned house)
say "the job cost $cost: $providers for the providers, and $operator for the operator"
awk "BEGIN { exit !($providers >= $cost / 2) }" || fail "the providers earned less than half"
[ "$(add "$providers" "$operator")" = "$(add "$cost")" ] || fail "the page's earnings do not add up to the cost"

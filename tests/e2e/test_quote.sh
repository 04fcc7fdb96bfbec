#!/bin/sh
# Tests what a new buyer is told about money: the broker's terms, a quote before submitting, why a
# job waits, what it has cost, and the transparency log.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
segments=auto

said() { "$@" >"$dir/said.txt" 2>&1 || fail "$*: exit code $?: $(cat "$dir/said.txt")"; }
says() { grep -q -- "$1" "$dir/said.txt" || fail "expected \"$1\": $(cat "$dir/said.txt")"; }
near() { awk "BEGIN { exit !($1 > 0.9 * $2 && $1 < 1.1 * $2) }" || fail "it cost $1, and the quote was $2"; }
timed() { ask submit "$dir/paid.json" --dry-run --json | tee "$dir/quote.json" | grep -q '"seconds":[0-9]'; }
costs_the_rest() { # BALANCE-BEFORE
    [ "$(add "$(job_text cost)" "$(account_of requester free)")" = "$(add "$1")" ]
}

job_write paid 6 2 0.2
broker_start --price 1000000 --fee 1.5% --currency pearls --http 127.0.0.1:0 --public-log \
    --credits-help "$(printf 'mail \033[2J us')"
said ask terms
says '^price  *1000000 pearls per TFLOPS-hour'
says '^fee  *1.5 %'
says "^credits  *mail ?.2J us (your key is $(key_hex requester))"

said ask submit "$dir/paid.json" --dry-run --max-price 5 --set train.early_stopping=2
says '^cost  *at most about [0-9.]* pearls'
says '^balance  *0 pearls'
says 'No connected device can run this job'
says 'above your --max-price'
says '^replicas no: fewer than two connected devices'
diloco_write rounds 14 2 4
said ask submit "$dir/rounds.json" --dry-run
says '^rounds  *4 of 2 replicas; each moves [0-9].* about [1-9][0-9.]* [KM]iB of evidence'
said ask submit "$dir/rounds.json" --dry-run --json
says '"mode":"rounds".*"diloco":{"rounds":4,"replicas":2,.*"advice":null'
said ask status
says 'no jobs'

ask submit "$dir/paid.json" --dry-run --workers nobody 2>/dev/null && fail "an unknown worker got a quote"

worker_start house
until_true timed
quote=$(text_field cost <"$dir/quote.json")
budget=$(text_field budget <"$dir/quote.json")
said ask submit "$dir/paid.json"
job=$(sed -n 's/^job //p' "$dir/said.txt")
says 'has no budget, and will wait'
says 'To get credits: mail'
says "gradmill budget $job $budget\$"
said ask status "$job"
says "waits for credits: .* pearls.* gradmill budget $job AMOUNT"

# The budget that the quote suggests must be enough, even if it is paid in two parts.
said operate credit "$dir/requester.key.pub" 100
says '^100 pearls for'
said ask budget "$job" 0.000000001
said ask budget "$job" "$budget"
said ask status "$job" --wait
cost=$(job_text cost)
says " cost $cost pearls  "
near "$cost" "$quote"
until_true costs_the_rest 100
said ask fetch "$job" --out "$dir/fetched"
says "^cost  *$cost pearls\$"

# If a job runs out of budget halfway, its remaining steps can be quoted, and its cost is still
# shown after it is cancelled.
before=$(account_of requester free)
job=$(ask submit "$dir/paid.json" --budget "$(awk "BEGIN { printf \"%.9f\", 0.7 * $cost }")" --json 2>/dev/null | text_field job)
stopped() { job_text text | grep -q 'waits for credits'; }
until_true stopped
said ask fetch "$job" --state --out "$dir/state"
left=$((6 - $(job_number step)))
near "$(ask submit --state "$dir/state" --dry-run --json | text_field cost)" "$(awk "BEGIN { print $cost * $left / 6 }")"
said ask cancel "$job"
until_true costs_the_rest "$before"

url=$(sed -n 's,.*\(http://127.0.0.1:[0-9]*\).*,\1,p' "$dir/broker.log" | head -n 1)
logged() { "$gradmill" log verify "$url/log/" 2>&1 | tee "$dir/said.txt" | grep -q 'current day has\|libcurl'; }
until_true logged
! grep -q libcurl "$dir/said.txt" || exit 0
said "$gradmill" log witness "$url/log" --state "$dir/witness"
printf x >>"$dir/broker/log/public/vkey"
"$gradmill" log verify "$dir/broker/log/public" 2>/dev/null
in_folder=$?
"$gradmill" log verify "$url/log" 2>/dev/null
[ $? -eq "$in_folder" ] || fail "a damaged log gets another verdict over HTTP"
[ "$in_folder" -ne 0 ] || fail "a damaged log passed"

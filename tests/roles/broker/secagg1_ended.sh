#!/bin/sh
# Opens a broker whose stored job runs under version 1 of secure aggregation. The job must fail with
# a reason, keep its weights, leave the sites their pay, and return the rest of its budget.
#
#   secagg1_ended.sh GRADMILL
# shellcheck disable=SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/../../e2e/market.sh"
market_open "$1"
tar -xJf "$here/../../stored/store17-secagg1.txz" -C "$dir" --no-same-owner
job=$(cat "$dir/job.txt")

for start in first second; do
    broker_start --price 1000000
    # This request is handled after the migration, whereas a status may be read before it.
    sum=$(add "$(account_of requester free)" "$(account_of "" free)")
    ask status "$job" --json >"$dir/status.json"
    [ "$(text_field state <"$dir/status.json")" = failed ] || fail "$start start: $(cat "$dir/status.json")"
    grep -q 'version 1 of secure aggregation' "$dir/status.json" || fail "the job does not say why it failed"
    [ "$(ask fetch "$job" --out "$dir/$start" --json | text_field params)" = "$(cat "$dir/params.txt")" ] ||
        fail "its weights are lost"
    for site in 1 2 3; do
        earned=$(account_of site$site earned)
        awk -v now="$earned" -v site=$site 'NR == site { exit !($1 > 0 && now >= $1) }' "$dir/earned.txt" ||
            fail "site $site has earned only $earned"
        sum=$(add "$sum" "$(account_of site$site free)" "$(account_of site$site held)")
    done
    [ "$sum" = 50.000000000 ] || fail "of 50 credits, $sum are outside the job's budget"
    finish TERM broker
done
say "ok: the job has failed, and nothing is lost"

#!/bin/sh
# Tests that a broker keeps its terms and storage options unless they are given, and a job until
# it is fetched. The same must hold for a saved store of version 21.
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$1"
contract=8453:0x1111111111111111111111111111111111111111:6 token=0x3333333333333333333333333333333333333333

start_refused() { # TEXT OPTION...
    text=$1
    shift
    timeout 60 "$gradmill" broker --key "$dir/broker.key" --house "$dir/house.key.pub" --dir "$dir/broker" \
        --listen "$address" "$@" 2>&1 | tr '\n' ' ' | tr -s ' ' | grep -q -e "$text" || fail "no refusal with \"$text\""
}
terms_have() { ask terms --json | grep -q "$1"; }
days_kept() { echo $((($(date -u -d "$(job_text kept_until)" +%s) - $(date +%s) + 43200) / 86400)); }

start_refused "token's address" --pays-on $contract

# A broker that never had a price has announced no terms, and must keep them all the same.
broker_start --dir "$dir/free" --fee 7% --currency EUR --replay-first 50 --operator "$dir/house.key.pub" \
    --pays-on $contract:$token
operate members >/dev/null 2>&1 || fail "the free broker does not answer"
finish TERM broker
broker_start --dir "$dir/free" --fee 8%
operate members >/dev/null 2>&1 || fail "the free broker does not answer"
terms_have '"currency":"EUR","fee_ppm":80000' || fail "a free broker forgets its terms"
finish TERM broker
broker_start --dir "$dir/free" --price 1
until_true terms_have "\"EUR\",\"fee_ppm\":80000.*\"replay_first\":50.*\"operators\":1.*$contract:$token"
finish TERM broker

job_write job 2 2 0
broker_start --price 1000 --fee 10% --keep-jobs 3d --disk 300KiB --pays-on $contract:$token --log "$dir/log"
operate credit "$dir/requester.key.pub" 100 >/dev/null 2>&1 || fail "no credits"
finish KILL broker
start_refused 'ran with --log'
start_refused 'has entries in credits' --log "$dir/log" --currency yen
start_refused 'no host' --log "$dir/log" --address 'tcp://a;id:7700'
broker_start --log "$dir/log"
worker_start house
job=$(ask submit "$dir/job.json" --budget 10 --json 2>/dev/null | text_field job)
until_true grep -q 'quota of 300 KiB' "$dir/broker.log"
terms_have "\"fee_ppm\":100000,.*\"next\":null,.*$contract:$token" || fail "a restart has changed the terms"

finish KILL broker
broker_start --log "$dir/log" --disk 0 --fee 20% --pays-on none
until_true terms_have '"next":{[^}]*"price":"\?1000[",][^}]*"fee_ppm":200000,[^}]*"pays_on":\[\]'
job_wait
[ "$(days_kept)" = 90 ] || fail "a job that was not fetched is kept for $(days_kept) days"
ask fetch "$job" --out "$dir/model" >/dev/null 2>&1 || fail "no weights"
[ "$(days_kept)" = 3 ] || fail "a job that was fetched is kept for $(days_kept) days"

# A job that only generates has no fetch, since submit itself delivers its answers.
finish TERM broker
broker_start --log "$dir/log" --segments auto
PYTHONPATH=$PWD/tests/cli env -C "$dir" python3 -B -c 'import tiny_chat as tiny
tiny.model("base")
tiny.job([{"prompt": "Fog?"}], version=3, adapter=None, train=None, objective={"name": "generate", "tokens": 4})'
ask submit "$dir/job.json" --budget 10 --out "$dir/answers" >"$dir/answers.log" 2>&1 || fail "no answers: $(cat "$dir/answers.log")"
job=$(ask status --json | grep '"name":"tiny"' | text_field job)
[ "$(days_kept)" = 3 ] || fail "delivered answers are kept for $(days_kept) days"

finish TERM house
finish TERM broker
rm -r "$dir/broker"
tar -xJf tests/stored/store21-earned.txz -C "$dir" --no-same-owner
broker_start --fee 50% --notice 0
until_true terms_have "\"fee_ppm\":100000,.*\"next\":{[^}]*\"fee_ppm\":500000,.*$contract:$token"
operate account "$dir/a.key.pub" --json | grep -qF "$(cat "$dir/net")," || fail "the stored pay has lost its fee"
operate account "$dir/a.key.pub" | tr '\n' ' ' | tr -s ' ' | grep -q 'can be replaced' || fail "the stored address is final"
job=$(ask status --json | text_field job | head -n 1)
[ "$(days_kept)" = 3 ] || fail "the stored job is kept for $(days_kept) days"

finish TERM broker
rm -r "$dir/broker"
tar -xJf tests/stored/store21-draft.txz -C "$dir" --no-same-owner
broker_start
terms_have '"currency":"EUR","fee_ppm":70000' || fail "a stored broker without a price has lost its terms"

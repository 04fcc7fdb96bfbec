#!/bin/sh
# Tests what a provider learns before joining: the public page and nothing else of a broker, a
# ranking of several brokers, and the command of an invitation. With a second argument, the page is
# also opened in a browser (public_page.py).
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
for program in python3 curl ${2:+chromium}; do
    command -v "$program" >/dev/null || { say "skipped: there is no $program"; exit 77; }
done
/sbin/ldconfig -p | grep -q libmicrohttpd || { say "skipped: there is no libmicrohttpd"; exit 77; }
market_open "$1"

get() { curl -s --noproxy '*' --path-as-is "$@"; }
answers() { [ "$(get -o /dev/null -w '%{http_code}' "$url$2")" = "$1" ] || fail "/$2 does not answer with $1"; }
check() { # FILE CONDITION
    python3 -c "import json, sys; it = json.load(open(sys.argv[1])); assert $2, it" "$1" || fail "not so: $2"
}
page_start() {
    broker_start --http 127.0.0.1:0 --contact '<img src=x onerror=a> op@example.org' "$@"
    url=$(text_field page <"$dir/broker.log")
}

job_write secret-name 4 2 0
page_start --price 1000 --fee 10% --currency euros
answers 401 ''
answers 401 v1/public
operate credit "$dir/requester.key.pub" 100 >/dev/null 2>&1 || fail "no credits"
worker_start house
worker_start a --label secret-label
until [ "$(account_of a earned)" != 0 ]; do
    ! late || fail "nothing was earned"
    job=$(ask submit "$dir/secret-name.json" --budget 1 --json 2>/dev/null | text_field job)
    job_wait
done

# This job runs out of credits after some steps, and must then count as waiting.
job=$(ask submit "$dir/secret-name.json" --set train.steps=10000 --budget 0.0002 --json 2>/dev/null | text_field job)
until_true job_says 'waits for credits'
job_at 2 || fail "the job has no speed"
page_get broker "${url}v1/jobs?state=running" >"$dir/jobs.json"
check "$dir/jobs.json" "[(row['seconds_left'], row['tokens_per_s']) for row in it['rows']] == [(0, 0)]"
page_get broker "${url}v1/summary" >"$dir/summary.json"
check "$dir/summary.json" "(it['jobs_running'], it['jobs_unfunded']) == (0, 1)"
ask status "$job" | grep -q "^$job  waiting " || fail "status shows the job as running"
for name in a house broker; do finish TERM $name; done

page_start --public-page --price 500 --message 'back at noon' --recommend '99.1 https://example.org/get'
announced() { get "${url}v1/public" >"$dir/public.json" && grep -q '"next"' "$dir/public.json"; }
until_true announced
check "$dir/public.json" "(it['price'], it['fee_ppm'], it['next']['price'], it['address']) == ('1000', 100000, '500', '$address')"
check "$dir/public.json" "[(model['model'] != '', model['hours'] > 0) for model in it['models']] == [(True, True)]"
check "$dir/public.json" "abs(float(it['models'][0]['pay']) / $(account_of a earned) - 0.9) < 0.01"
! grep -e secret -e "$job" -e "$(key_hex a)" -e "$(key_hex requester)" -e "$(key_hex house)" "$dir/public.json" ||
    fail "the public page names a job or a key"
get "$url" | grep -q public.js || fail "a visitor does not get the public page"
page_get broker "$url" | grep -q broker.js || fail "the operator does not get the status page"
for path in '?token=wrong' index.html broker.js metrics log/checkpoint v1/summary v1/overview v1/jobs v1/workers v1/buyers \
    v1/members v1/events "v1/jobs/$job" v1/public/../jobs public.html/../metrics v1/publicity; do
    answers 401 "$path"
done
ask terms --json >"$dir/terms.json"
check "$dir/terms.json" "(it['message'], it['recommended_version'], it['recommended_url']) == ('back at noon', '99.1', 'https://example.org/get')"
"$gradmill" account --dir "$dir/a" | grep -q 'recommends version 99.1' || fail "account has no notices"
say "ok: the public page shows terms and pay, and nothing else"
if [ -n "${2:-}" ]; then
    python3 -B "$(dirname "$0")/public_page.py" "$dir/chromium" "$url" "broker $(key_hex broker) at $address" ||
        fail "the page is not as it should be"
    exit
fi

# The broker with the highest price has no work, and a third pays in another currency.
rival_start() { # NAME PORT OPTION...
    rival=$1 at=tcp://127.0.0.1:$(port_from "$2")
    shift 2
    key_make "$rival"
    start "$rival" broker --listen "$at" --dir "$dir/$rival" --key "$dir/$rival.key" --house "$dir/house.key.pub" --json "$@"
    until_true grep -q '"event":"ready"' "$dir/$rival.log"
    line="broker $(key_hex "$rival") at $at"
}
rival_start idle $((port + 2)) --price 9000 --currency euros --contact idle@example.org
set -- --join "$line"
rival_start other $((port + 4)) --price 1 --currency yen --open
set -- "$@" --join "$line" --join "broker $(key_hex a) at $address" --join "broker $(key_hex broker) at $address"
ask budget "$job" 1 >/dev/null 2>&1 || fail "no budget"
"$gradmill" price "$@" --threads 1 --power-price 0.25 --watts 200 --json >"$dir/ranking.json" || fail "no ranking"
check "$dir/ranking.json" "[(row['rank'], row.get('price'), row.get('needs_invitation')) for row in it['brokers']] ==\
    [(1, '1000', False), (2, '9000', True), (1, '1', False), (None, None, None)]"
check "$dir/ranking.json" "abs(it['brokers'][1]['net_per_day'] - 24 * (it['flops_per_s'] * 9e-9 - it['watts'] / 4000)) < 1e-6"
check "$dir/ranking.json" "it['brokers'][0]['expected_per_day'] > 0 == it['brokers'][1]['expected_per_day']"
say "ok: brokers are ranked by what this machine would earn"

operate invite --role worker 2>/dev/null | grep -qx 'gradmill service install --join "broker [^"$%`!]* invitation [0-9a-f]*"' ||
    fail "a worker's invitation does not lend a machine"
operate invite 2>/dev/null >"$dir/both.txt"
grep -q '^gradmill service install' "$dir/both.txt" || fail "an invitation for both roles does not lend a machine"
XDG_CONFIG_HOME=$dir/guest "$gradmill" join - <"$dir/both.txt" | grep -q 'worker,buyer' || fail "join does not read both lines"

finish TERM broker
rm -r "$dir/broker"
tar -xJf "$(dirname "$0")/../stored/store21-models.txz" -C "$dir" --no-same-owner
page_start --public-page
get "${url}v1/public" | grep -q '"price":"1000000".*"models":' || fail "a stored broker with models has no page"

#!/bin/sh
# The machine's other users find no invitation in the process list, and cannot open the pages.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
if ! command -v curl >/dev/null || ! /sbin/ldconfig -p | grep -q libmicrohttpd; then
    say "skipped: the status page needs curl and libmicrohttpd"
    exit 77
fi
market_open "$1"

answers() { # CODE CURL-ARGUMENT...
    wanted=$1
    shift
    got=$(curl -s --noproxy '*' -o /dev/null -w '%{http_code}' "$@")
    [ "$got" = "$wanted" ] || fail "$* gives $got"
}

page_check() { # NAME URL
    token=$(cat "$dir/$1/page.token")
    [ "$(stat -c %a "$dir/$1/page.token")" = 600 ] || fail "other users can read the token of $1"
    grep -q "$token" "$dir/$1.log" || fail "$1 does not print its token"
    for path in '' metrics healthz/../metrics "metrics?token=0$token"; do
        answers 401 --path-as-is "$2$path"
    done
    answers 200 "$2healthz"
    answers 200 -H "Authorization: Bearer $token" "$2metrics"
    answers 200 -b "$dir/cookies" -c "$dir/cookies" "$2?token=$token"
}

broker_start --closed --http 127.0.0.1:0
line=$(operate invite --role worker --address "$address" | grep -o 'broker .* invitation [^ "'"'"']*' | head -n 1)
[ -n "$line" ] || fail "no invitation"
start a worker --join "$line" --dir "$dir/a" --threads 1 --http 127.0.0.1:0 --label shown --json
until_true worker_ready a
until_true has_label shown
tr '\0' ' ' <"/proc/$(pid_of a)/cmdline" >"$dir/arguments.txt"
! grep -qF -e "${line##* }" "$dir/arguments.txt" || fail "the process list shows the invitation"
grep -q -e '--label shown' "$dir/arguments.txt" || fail "other arguments are hidden too"
say "ok: the worker has joined, and hides its invitation"

brokers=$(text_field page <"$dir/broker.log")
workers=$(sed -n 's/.*status page at \([^?]*\).*/\1/p' "$dir/a.log")
page_check a "$workers"
page_check broker "$brokers"
for url in "$workers" "$brokers"; do answers 200 -b "$dir/cookies" "${url}metrics"; done
finish TERM broker
broker_start --closed --http 127.0.0.1:0
answers 200 "$(text_field page <"$dir/broker.log")?token=$token"
say "ok: both pages need their token, which lasts, and one browser can keep both open"

#!/bin/sh
# Tests the operator's accounting: keys are shown by their members' names, pay is summed by day, the
# currency changes only with the terms, and the transparency log can be public while the status page
# is private.
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$1"
job_write job 6 2 0
broker_start --price 1000000 --currency euros --fee 10% --burn 20% --fee-to-bonds 30%
until_true grep -q 'warn.*--fee-to-bonds rebates only 20 %' "$dir/broker.log"
ask terms | grep -q '^stake .* 20 % of the fee' || fail "the terms do not say what a stake earns"
worker_start house
worker_start desk
operate members add "$dir/requester.key.pub" --name vision >/dev/null 2>&1 || fail "no member was added"
operate members add "$dir/desk.key.pub" --name desk >/dev/null 2>&1 || fail "no member was added"
operate credit vision 10 >/dev/null 2>&1 || fail "a name was not credited"
[ "$(account_of requester free)" = 10 ] || fail "the credits went elsewhere"
operate credit nobody 10 2>/dev/null
[ $? -eq 4 ] || fail "an unknown name was not refused"

paid() { [ "$(operate account desk --each | grep -c ' pay ')" -ge 2 ]; }
until paid; do
    ! late || fail "the provider was never paid"
    ask submit "$dir/job.json" --budget 1 --wait >/dev/null 2>&1 || fail "the job failed"
done
finish TERM desk
summed() {
    [ "$(operate account desk | awk '$2 == "pay" && $4 == "euros" { sum += $5 } END { print sum }')" = \
        "$(operate account desk --each | grep -c ' pay ')" ]
}
until_true summed

finish TERM broker
echo 0123456789abcdef >"$dir/token"
if ! command -v curl >/dev/null || ! /sbin/ldconfig -p | grep -q libmicrohttpd; then exit 0; fi
echo short >"$dir/short"
"$gradmill" broker --open --key "$dir/broker.key" --dir "$dir/other" --listen tcp://127.0.0.1:0 --house "$dir/house.key.pub" \
    --http 192.0.2.1:0 --http-token "$dir/short" 2>&1 | grep -q 'at least 16 characters' || fail "a short token guards a public page"
broker_start --price 0 --http 127.0.0.1:0 --http-token "$dir/token" --public-log
until_true grep -q 'warn.*new terms.*0 euros per TFLOPS-hour' "$dir/broker.log"
ask account | grep -q 'euros available' || fail "the currency is not kept"
page=$(text_field page <"$dir/broker.log" | sed 's,\(http://[^/]*\).*,\1,')
curl -s --noproxy '*' -i "$page/log/vkey" >"$dir/answer.txt"
grep -q '^HTTP/1.1 200' "$dir/answer.txt" || fail "the log is not public"
! grep -q 0123456789abcdef "$dir/answer.txt" || fail "a public page gives the token away"
for path in / /metrics /log/../metrics; do
    [ "$(curl -s --noproxy '*' --path-as-is -o /dev/null -w '%{http_code}' "$page$path")" != 200 ] ||
        fail "$path needs no token"
done

#!/bin/sh
# Operates the broker's and the worker's status pages in a real browser, by keyboard and mouse
# (page.py).
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
for program in chromium python3; do
    command -v "$program" >/dev/null || { say "skipped: there is no $program"; exit 77; }
done
market_open "$1"

job_write plain 8 2 0
broker_start --http 127.0.0.1:0 --price 1 --currency '</script><img src=x onerror=a>'
operate credit "$dir/requester.key.pub" 5 >/dev/null || fail "no credits"
job=$(ask submit "$dir/plain.json" --budget 1 --json | text_field job)
[ -n "$job" ] || fail "no job was submitted"
sleep 1 # The broker's wall clock has whole seconds, and a job needs a duration to show one.
worker_start house
worker_start a --http 127.0.0.1:0 --label '<b>pod</b>'
job_wait
market_fetch
finish TERM house
for number in $(seq 27); do
    sed "s/\"plain\"/\"sweep-$number\"/" "$dir/plain.json" >"$dir/named.json"
    ask submit "$dir/named.json" >/dev/null 2>&1 || fail "job $number was not submitted"
done

python3 -B "$(dirname "$0")/page.py" "$dir/chromium" \
    "$(text_field page <"$dir/broker.log")?token=$(text_field token <"$dir/broker.log")" \
    "$(sed -n 's/.*status page at //p' "$dir/a.log")" "$job" "$dir/fetched/job.html" ||
    fail "the page is not as it should be"
say "ok: the pages work in a browser"

#!/bin/sh
# Checks the status page's JSON and the metrics (page_data.py), and that the device list of
# `gradmill offers` survives a restart of the broker.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
command -v python3 >/dev/null || { say "skipped: there is no python3"; exit 77; }
python3 -c 'import ctypes; ctypes.CDLL("libmicrohttpd.so.12")' 2>/dev/null ||
    { say "skipped: there is no libmicrohttpd"; exit 77; }
market_open "$1"

job_write first 4 2 0
job_write waiting 4 2 0
broker_start --http 127.0.0.1:0 --price 1
operate credit "$dir/requester.key.pub" 5 >/dev/null || fail "no credits"
worker_start house
worker_start a
# Saves the device list without its LoRA speed, which the broker does not store since the worker
# reports it again.
offered() { ask offers --json | sed 's/"tokens_per_s":[^,]*,//g; s/,"activity":"[a-z]*"//' >"$dir/$1.offers" && [ -s "$dir/$1.offers" ]; }
until_true offered before
job=$(ask submit "$dir/first.json" --budget 1 --json | text_field job)
[ -n "$job" ] || fail "no job was submitted"
job_wait
ask submit "$dir/waiting.json" >/dev/null 2>&1 || fail "the job without a budget was not submitted"
python3 "$(dirname "$0")/page_data.py" "$(text_field page <"$dir/broker.log")" \
    "$(text_field token <"$dir/broker.log")" "$job" "$(key_hex a)" ||
    fail "the JSON or the metrics are wrong"

# After a restart, the device's offer must be the same as soon as it is listed again.
until_true offered before
finish TERM broker
broker_start --price 1
until_true offered after
cmp "$dir/before.offers" "$dir/after.offers" || fail "offers changed: $(cat "$dir"/*.offers)"
say "ok: the page's data, the metrics and the offers are right"

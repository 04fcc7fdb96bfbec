#!/bin/sh
# Checks that corruption in a broker's folder is detected and named: a state database that is
# overwritten, truncated or missing, and a blob that is changed or lost. After recovery, the job
# must give the weights of local training.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

damaged() { # TEXT [ADVICE]: by `check`, which names the backup unless another advice is expected
    code=0
    "$gradmill" broker check "$dir/broker" >"$dir/check.txt" 2>&1 || code=$?
    { [ "$code" -eq 3 ] && grep -q "$1" "$dir/check.txt" &&
        grep -q "${2:-gradmill broker restore $dir/saved $dir/broker}" "$dir/check.txt"; } ||
        fail "check ended with $code, not 3 and \"$1\": $(cat "$dir/check.txt")"
    say "ok: found: $(head -n 1 "$dir/check.txt")"
}

refused() { # TEXT: the broker does not start, and names the way back
    code=0
    timeout 60 "$gradmill" broker --open --key "$dir/broker.key" --house "$dir/house.key.pub" --price 1000000 \
        --listen tcp://127.0.0.1:0 --dir "$dir/broker" >"$dir/refused.out" 2>&1 || code=$?
    { [ "$code" -eq 3 ] && grep -q "$1" "$dir/refused.out" &&
        grep -q "gradmill broker restore $dir/saved $dir/broker" "$dir/refused.out"; } ||
        fail "the broker ended with $code, not 3 and \"$1\": $(cat "$dir/refused.out")"
}

restore() {
    "$gradmill" broker restore "$dir/saved" "$dir/broker" >"$dir/restored.txt" || fail "nothing was restored"
    "$gradmill" broker check "$dir/broker" >"$dir/check.txt" || fail "restored, and damaged: $(cat "$dir/check.txt")"
}

job_write hurt 60 2 0.2 64
train_alone hurt
broker_start --price 1000000
worker_start house
worker_start a
operate credit "$dir/requester.key.pub" 100 >/dev/null || fail "no credits came in"
job=$(ask submit "$dir/hurt.json" --budget 90 --json 2>/dev/null | text_field job)
until_true job_at 10
"$gradmill" broker backup "$dir/broker" "$dir/saved" >/dev/null || fail "no backup"
until_true job_at 25
finish TERM broker

# Corrupt state.db. The transparency log and the ledger beside it are newer than the backup, and are
# kept.
size=$(wc -c <"$dir/broker/state.db")
dd if=/dev/zero of="$dir/broker/state.db" bs=4096 seek=2 count=$((size / 4096 - 2)) conv=notrunc 2>/dev/null
refused 'state.db'
damaged 'state.db'
: >"$dir/broker/state.db"
refused 'gone or empty'
damaged 'empty'
rm "$dir/broker/state.db"
refused 'gone or empty'
restore

# Corrupt the blobs. The backup has hard links to them, so each is replaced with a damaged copy.
for blob in "$dir"/broker/blobs/*; do
    cp "$blob" "$dir/blob"
    printf 'other bytes' | dd of="$dir/blob" bs=1 seek=$(($(wc -c <"$dir/blob") * 3 / 4)) conv=notrunc 2>/dev/null
    mv "$dir/blob" "$blob"
done
damaged 'blob .*: damaged'
restore
rm "$dir"/broker/blobs/*
damaged 'blob .*: missing, and a job needs it' 'copy what is missing'
restore

broker_start --price 1000000
grep -q 'is an older copy: accounts, bans and trust were brought up to date' "$dir/broker.log" ||
    fail "the ledger went back, too"
job_wait
same_params "a broker that was damaged and restored"
sum=$(add "$(account_of requester free)" "$(account_of a free)" "$(account_of a held)" "$(account_of "" free)")
[ "$sum" = 100.000000000 ] || fail "after the restoration there are $sum credits of 100"
say "ok: nothing was paid that is not in the ledger: 100 credits of 100"

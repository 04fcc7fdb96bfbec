#!/bin/sh
# A running broker is backed up twice. Its disk is then lost, and a new broker continues from the
# backup. The job must give the same weights as local training, and no credit may be lost or
# duplicated.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
mode_choose "${2:-}"

refused() { # CODE TEXT WORDS...: of `gradmill broker`
    expected=$1
    text=$2
    shift 2
    code=0
    timeout 60 "$gradmill" broker "$@" >"$dir/refused.out" 2>&1 || code=$?
    { [ "$code" -eq "$expected" ] && grep -q "$text" "$dir/refused.out"; } ||
        fail "broker $*: ended with $code, not $expected and \"$text\": $(cat "$dir/refused.out")"
    say "ok: refused, $code: $(cat "$dir/refused.out")"
}

backup() { # TO: how many files are new is $files
    files=$("$gradmill" broker backup "$dir/broker" "$1" --json | number_field files)
    [ -n "$files" ] || fail "no backup was made"
}

steps=$((60 * pace * stretch))
job_write kept $steps 2 0.2 $((96 / pace))
train_alone kept
broker_start --price 1000000
worker_start house
worker_start a
operate credit "$dir/requester.key.pub" 100 >/dev/null || fail "no credits came in"
job=$(ask submit "$dir/kept.json" --budget 90 --json 2>/dev/null | text_field job)
[ -n "$job" ] || fail "no job was submitted"

until_true job_at 5
backup "$dir/saved"
first=$files
until_true job_at 15
"$gradmill" broker check "$dir/broker" >"$dir/check.txt" || fail "a running broker is damaged: $(cat "$dir/check.txt")"
backup "$dir/saved"
[ "$segments" = never ] || workers_tell pause a
say "ok: two backups while the job ran, of $first and then $files files"
"$gradmill" broker check "$dir/saved" >"$dir/check.txt" || fail "the backup is damaged: $(cat "$dir/check.txt")"
say "ok: $(cat "$dir/check.txt")"

# A backup that is killed at any moment must leave a consistent backup behind.
for after in 0.01 0.03 0.1 0.3; do
    timeout -s KILL $after "$gradmill" broker backup "$dir/broker" "$dir/saved" >/dev/null 2>&1
    "$gradmill" broker check "$dir/saved" >"$dir/check.txt" || fail "killed, it left: $(cat "$dir/check.txt")"
done
backup "$dir/saved"
"$gradmill" broker check "$dir/saved" >"$dir/check.txt" || fail "after all, it is: $(cat "$dir/check.txt")"
say "ok: a backup that is killed is whole"

# `backup` and `restore` refuse unsuitable source and target folders.
refused 4 'not empty, and not a backup' backup "$dir/broker" "$dir/house"
refused 4 'not empty, and not a backup' backup "$dir/broker" "$dir/broker"
refused 4 'not a broker.s folder' backup "$dir/house" "$dir/other"
refused 4 'the backup of .*/broker' backup "$dir/saved" "$dir/saved"
refused 6 'in use by a broker' restore "$dir/saved" "$dir/broker"
refused 4 'not a complete backup' restore "$dir/house" "$dir/new"
refused 2 'expected backup, restore, check or move' keep "$dir/broker"
cp -R "$dir/saved" "$dir/newer"
printf '\0\0\0\143' | dd of="$dir/newer/state.db" bs=1 seek=60 conv=notrunc 2>/dev/null
refused 3 'written by a newer gradmill' restore "$dir/newer" "$dir/new"
refused 3 'written by a newer gradmill' check "$dir/newer"

# If the backup's disk fills up, the earlier backup on it must stay intact.
mkdir "$dir/small"
if [ "$(id -u)" -eq 0 ] && mount -t tmpfs -o size=24m tmpfs "$dir/small" 2>/dev/null; then
    mounted=$dir/small
    backup "$dir/small/saved"
    dd if=/dev/zero of="$dir/small/filler" bs=64k count=1000 2>/dev/null
    refused 4 'No space left\|is full' backup "$dir/broker" "$dir/small/saved"
    "$gradmill" broker check "$dir/small/saved" >"$dir/check.txt" ||
        fail "a full disk damaged the backup: $(cat "$dir/check.txt")"
    say "ok: a backup on a disk that got full is whole"
else
    say "skipped: a full disk needs root and a tmpfs"
fi

# In segment mode, let the job get ahead of the backup first, so that losing the disk loses some
# work.
if [ "$segments" = always ]; then
    at=$(job_number step)
    workers_tell resume a
    [ "$at" -eq $steps ] || until_true job_at $((at + 1))
    mode_stretch "$at" $steps
fi
struck=$at # job_at will change it
finish KILL broker
rm -rf "$dir/broker"
"$gradmill" broker restore "$dir/saved" "$dir/broker" >"$dir/restored.txt" || fail "nothing was restored"
refused 4 'is not damaged and was left alone' restore "$dir/saved" "$dir/broker"
broker_start --price 1000000
job_says 'restored from a backup.* step' || job_at $steps || fail "the job does not say why it went back"
job_wait
same_params "a broker that came back from a backup"
mode_check "$struck" a
sum=$(add "$(account_of requester free)" "$(account_of a free)" "$(account_of a held)" "$(account_of "" free)")
[ "$sum" = 100.000000000 ] || fail "after the restoration there are $sum credits of 100"
say "ok: 100 credits came in, and 100 are there"

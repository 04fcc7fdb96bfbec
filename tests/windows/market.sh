#!/bin/sh
# A Windows buyer's job runs on a Windows worker at a Linux broker, where a trusted Linux worker replays every result.
# In segments, the Windows worker is killed in the middle of one, and returns.
#
#   market.sh ZIP LINUX-PROGRAM [segments]
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
# shellcheck source=tests/windows/zip.sh
. tests/windows/zip.sh
linux=$2
market_open "$linux"
zip_open "$1" "$dir"

on_windows() {
    gradmill=$exe
    "$@"
    set -- $?
    gradmill=$linux
    return "$1"
}

in_segment() {
    runs guest || fail "the worker has ended"
    steps=$("$exe" top --dir "$dir/guest" --json 2>/dev/null | number_field segment_steps)
    [ "${steps:-0}" -gt 4 ] || { ! job_over || fail "the job was over too early"; return 1; }
}

guest_judged() { has_tokens guest verdict 2; }

segments_run() { grep -c ': ran [0-9]* step' "$dir/guest.log"; }

# The Windows program has a config folder of its own, which lacks the agreement of market.sh.
job_submit() {
    job=$(ask submit "$dir/$1.json" --workers any --json | text_field job)
    [ -n "$job" ] || fail "no job was submitted"
}

guest_start() { on_windows worker_start guest --device cpu; }

if [ "${3:-}" = segments ]; then
    job_write job 1500 2 1.0
    train_alone job
    broker_start --segments always
    worker_start house --no-segments
    on_windows key_make guest
    guest_start
    on_windows job_submit job
    until_true in_segment
    finish KILL guest
    before=$(segments_run)
    guest_start
    job_wait
    [ "$(segments_run)" -gt "$before" ] || fail "the worker ran no segment after its return"
else
    job_write job 12 4 1.0
    train_alone job
    broker_start
    worker_start house
    on_windows key_make guest
    guest_start
    until_true grep -q 'no task' "$dir/guest.log"
    on_windows job_until job guest_judged
fi
rm -rf "$dir/fetched"
on_windows same_params "a mixed market"
ask status "$job" --json >"$dir/status.log"
[ "$(number_field rejected <"$dir/status.log")" -eq 0 ] || fail "an honest result was rejected"
! grep -E 'was wrong|banned' "$dir/broker.log" || fail "an honest key was accused"
cat "$dir/status.log"

"$exe" finish --dir "$dir/guest" >/dev/null || fail "the worker was not told to finish"
wait "$(pid_of guest)" || fail "the worker ended with $?"
grep -q 'worker: [1-9][0-9]* tasks* accepted' "$dir/guest.log" || fail "none of its work was accepted"
"$linux" verify "$dir/guest/receipts" >"$dir/receipts.log" 2>&1 || fail "Linux does not accept its receipts"

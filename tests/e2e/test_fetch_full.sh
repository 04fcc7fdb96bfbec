#!/bin/sh
# `gradmill fetch` must survive a disk that fills up at any point, and then write every file
# completely. One fetch runs for each number of free pages or inodes, each on a small tmpfs, which
# needs root.
if [ "${2:-}" != inside ]; then
    unshare --mount true 2>/dev/null || exit 77
    exec unshare --mount sh "$0" "$1" inside
fi
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
cd "$dir" || exit 1
job_write job 600 1 0 2 # The drawing of so many steps takes more room than the files after it.
broker_start --segments never
worker_start house
job_submit job
job_wait
done_job=$job
job_write long 1000000 1 0 2
job_submit long
until_true job_at 2
finish TERM house
mkdir disks
mount -t tmpfs tmpfs disks || exit 77
mounted=$dir/disks
page_kib=$(($(getconf PAGESIZE) / 1024))

has_met_the_limit() { ! runs "$1" || grep -q retrying "$1.log"; }

# Lists names and sizes, not contents, since some files contain timestamps. The size of job.html is
# left out, since it shows live statistics.
listing() { (cd "$1" && find . -type f -printf '%p %s\n' | sed 's/tfevents[^ ]*//; s/job.html [1-9].*/job.html/' | sort); }

# outlasts NAME STRIDE JOB [OPTIONS]: fetches the job onto disks whose limits are STRIDE pages or
# inodes apart, enlarges each once it is full, and checks the files.
outlasts() {
    kind=$1 stride=$2
    shift 2
    ask fetch "$@" --out "$kind" >/dev/null 2>&1 || fail "$kind: fetch fails on a large disk"
    limits="$(seq -f size=%gk "$page_kib" $((stride * page_kib)) "$(du -sk "$kind" | cut -f 1)")
        $(seq -f nr_inodes=%g 1 "$stride" "$(find "$kind" | wc -l)")"
    for limit in $limits; do
        mkdir "disks/$kind-$limit"
        mount -t tmpfs -o "size=64m,nr_inodes=9999,$limit" tmpfs "disks/$kind-$limit" || fail "no disk with $limit"
        start "$kind-$limit" fetch "$@" --out "disks/$kind-$limit/out" --broker "$address" \
            --broker-key broker.key.pub --key requester.key
    done
    for limit in $limits; do
        until_true has_met_the_limit "$kind-$limit"
        mount -o remount,size=64m,nr_inodes=9999 "disks/$kind-$limit"
    done
    for limit in $limits; do
        finish 0 "$kind-$limit"
        [ "$code" = 0 ] || fail "$kind, $limit: $(tail -n 1 "$kind-$limit.log")"
        [ "$(listing "disks/$kind-$limit/out")" = "$(listing "$kind")" ] ||
            fail "$kind, $limit: these are not the files of a large disk: $(listing "disks/$kind-$limit/out")"
    done
    waited=$(grep -l retrying "$kind"-*.log | wc -l)
    [ "$waited" -gt 2 ] || fail "$kind: only $waited fetches have met a full disk"
    say "ok: $kind: $waited fetches have waited"
    rm "$kind"-*.log
}

outlasts weights 1 "$done_job"
outlasts half 3 "$done_job" --half
outlasts state 7 "$job" --state

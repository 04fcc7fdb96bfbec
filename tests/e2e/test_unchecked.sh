#!/bin/sh
# A job that was submitted before the checks of its inputs is still reached by its folder, by its --id
# and by --job, and has its old weights. The same file as a new job is refused or corrected.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
cd "$dir" || exit 1
export XDG_CACHE_HOME="$dir/cache"
tar --no-same-owner -xJf "$here/../stored/unchecked1.txz"
broker_start
worker_start house

submitted() { ask submit "$@" --json | text_field job | grep .; }
has_old_weights() { cmp -s "$2/adapter_model.safetensors" "$1-finished/adapter_model.safetensors"; }

for case in job:blank mended:base; do
    job=${case%:*}
    old=$(submitted "$job.json" --out "$job-submitted") || fail "$job: the folder does not reach its job"
    has_old_weights "$job" "$job-submitted" || fail "$job: the old job has other weights"
    rm -r cache
    [ "$(submitted "$job.json" --id "$job")" = "$old" ] || fail "$job: --id does not reach its job"
    rm -r cache
    ask fetch "$old" --out "$job-fetched" --job "$job.json" >/dev/null || fail "$job: --job does not match"
    ask verify "$old" --job "$job.json" >/dev/null || fail "$job: verify does not match"
    set -- --base "${case#*:}" --data "$job.jsonl" --input validation=valid.jsonl
    [ "$job" = job ] || set -- "$@" --input parent=parent
    "$gradmill" verify "$job-fetched" "$@" --replay all >/dev/null || fail "$job: no replay"
done

for more in "" "--id new" "--out new" "--out new --id new"; do
    # shellcheck disable=SC2086 # several options
    ! ask submit job.json $more 2>refusal || fail "a new job with bad labels was taken: $more"
    grep -q allow=bad_labels refusal || fail "the refusal names no way to lift it: $more"
done
[ "$(ask status --json | grep -c '"job":')" = 2 ] || fail "a refused job was booked"
submitted job.json --set 'allow=["bad_labels", "no_stop"]' >/dev/null || fail "\"allow\" lifts nothing"

new=$(submitted mended.json --out new) || fail "no corrected job"
! has_old_weights mended new || fail "the new job is not corrected"
rm new/adapter_model.safetensors
[ "$(submitted mended.json --out new)" = "$new" ] || fail "the folder does not reach its corrected job"
say "ok: each job has kept its checks"

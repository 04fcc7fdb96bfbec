#!/bin/sh
# A job without a version is submitted as the latest. A job that has left no record of its version is
# still reached with that same file, by its folder, by its --id and by --job.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
cd "$dir" || exit 1
export XDG_CACHE_HOME="$dir/cache"
tar --no-same-owner -xJf "$here/../stored/unversioned1.txz"
broker_start
worker_start house

submitted() { ask submit job.json --json "$@" | text_field job | grep .; }
has_old_weights() { cmp -s "$1/adapter_model.safetensors" finished/adapter_model.safetensors; }

new=$(submitted --out new --id new) || fail "no new job"
grep -q '"version": 4' new/submitted-job.json || fail "the submission does not state its version"
grep -q '"version": 4' cache/gradmill/submitted/*/submitted-inputs.json || fail "the cache does not state it"
! has_old_weights new || fail "the new job has version 1"
rm new/adapter_model.safetensors
[ "$(submitted --out new)" = "$new" ] || fail "the folder does not reach its new job"
[ "$(submitted --id new)" = "$new" ] || fail "--id does not reach its new job"

old=$(submitted --out old --id old --set version=1) || fail "no job of version 1"
rm -r old/adapter_model.safetensors cache
sed -i '/"version": 1,/d' old/submitted-job.json old/submitted-inputs.json
[ "$(submitted --out old)" = "$old" ] || fail "the folder does not reach its old job"
has_old_weights old || fail "the old job has other weights"
[ "$(submitted --id old)" = "$old" ] || fail "--id does not reach its old job"
! submitted --id old --set train.seed=2 || fail "an id stands for two jobs"
! submitted --id old --set version=3 || fail "a named version was replaced"

# Under fast/1, the earlier default gave another recipe than today's.
fast="--set profile=fast/1 --set model.quantize=q8"
# shellcheck disable=SC2086 # several options
third=$(submitted --id third --wait $fast --set version=3) || fail "no job of version 3"
# shellcheck disable=SC2086
[ "$(submitted --id third $fast)" = "$third" ] || fail "--id does not reach its job of version 3"

rm -r cache
# shellcheck disable=SC2086
ask verify "$third" --job job.json $fast >said.txt 2>&1 || fail "--job does not match the job of version 3: $(cat said.txt)"
! grep 'earlier release' said.txt || fail "a job of version 3 is said to have misread its files"
ask fetch "$old" --out fetched --job job.json >/dev/null || fail "--job does not match the old job"
"$gradmill" verify fetched --base base --data data.jsonl --replay all >/dev/null || fail "the old job does not replay"
[ "$(ask status --json | grep -c '"job":')" = 3 ] || fail "a job was booked twice"
say "ok: each job has kept its version"

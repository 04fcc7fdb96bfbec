#!/bin/sh
# Workers keep their cache on a shared scratch disk, which is wiped while they run. Their own
# folders keep only the receipts. The weights must always match those of local training.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
scratch=$dir/scratch/gradmill

cache_of() { sed -n 's/.*of models and data in \(.*\) (--disk)$/\1/p' "$dir/$1.log" | tail -n 1; }
# The dataset itself goes soon after its job, but the notes on it show that it was there.
has_blobs() { [ -d "$1/blobs" ] && until_true test -e "$1/last-use"; }
scratch_start() { # NAME
    : >"$dir/$1.log"
    worker_start "$1" --cache "$scratch" --json
    until_true worker_ready "$1"
    case $(cache_of "$1") in "$scratch"/?*) ;; *) fail "the quota of $1 is not that of the scratch disk" ;; esac
}

job_write job 4 2 0
train_alone job
# shellcheck disable=SC2119 # none of the arguments
broker_start
scratch_start house
job_until job true
first=$(cache_of house)
has_blobs "$first" || fail "nothing is cached on the scratch disk"
[ "$(stat -c %a "$first")" = 700 ] || fail "the node's other users can read the cache"
[ ! -e "$dir/house/blobs" ] || fail "the worker's folder has a cache too"
has_tokens house verdict || fail "the worker's folder has no receipts"
[ -z "$(find "$scratch" -name '*.cborseq')" ] || fail "receipts lie on the scratch disk"

scratch_start second
[ "$(cache_of second)" != "$first" ] || fail "two workers have one cache"
finish KILL house
scratch_start third
[ "$(cache_of third)" = "$first" ] || fail "a cache that was left behind is not used again"
worker_leave second third
say "ok: workers share the disk, and take over free caches"

scratch_start house
first=$(cache_of house)
job_until job true
rm -r "$dir/scratch"
job_until job true
echo "a new dataset must be downloaded" >>"$dir/text.txt"
job_write other 4 2 0
train_alone other
job_until other true
has_blobs "$first" || fail "the cache was not made again"
scratch_start second
[ "$(cache_of second)" != "$first" ] || fail "after the wipe, two workers have one cache"
finish TERM house
[ ! -e "$first" ] || fail "a cache that no worker can take over is left behind"
say "ok: a worker outlives its cache"

for wrong in '' "$dir/job.json"; do
    worker_start refused --cache "$wrong"
    finish 0 refused
    { [ "$code" != 0 ] && tail -n 1 "$dir/refused.log" | grep -q -e --cache; } || fail "--cache \"$wrong\" gives $code"
done

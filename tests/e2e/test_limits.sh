#!/bin/sh
# Small: an idle worker, a broker's disk over a long job; and a job that no worker has the memory or
# the disk for waits, says why, and goes on when one comes.
. "$(dirname "$0")/market.sh"
market_open "$1"

resident_kib() { sed -n 's/^VmRSS:[^0-9]*\([0-9]*\) kB/\1/p' "/proc/$(pid_of "$1")/status"; }
disk_kib() { du -sk "$@" 2>/dev/null | awk '{ sum += $1 } END { print sum }'; }
ready() { grep -q '"event":"ready"' "$dir/$1.log"; }
told() { job_text text | grep -q "$1"; }

steps=$(trials 240 240 48)
job_write long $steps 2 0.1
sed -i 's/"validation": 0.1/"validation": 0/' "$dir/long.json"
train_alone long
# In segments the large worker would run the wide job alone. Checkpoints for rechecks pile up as the job goes, to their
# limit, and how many there are depends on who got which task; so does the number of states that wait for an evaluation.
broker_start --recheck-checkpoints 1
worker_start house
# A worker looks for GPUs by default, and the drivers that it loads for that are not ours to measure.
export OCL_ICD_VENDORS=/dev/null CUDA_VISIBLE_DEVICES=
worker_start idle --json --threads 0
until_true ready idle

# An instrumented build is larger by what its instruments take.
small=$(resident_kib idle)
if ! grep -q -e __asan_init -e __tsan_init "$gradmill"; then
    [ "$small" -lt 30720 ] || fail "an idle worker takes $small KiB"
    say "ok: an idle worker takes $small KiB, the broker $(resident_kib broker) KiB"
fi

job_submit long
until_true job_at $((steps / 6))
early=$(disk_kib "$dir/broker/blobs")
until_true job_at $((steps * 5 / 6))
late=$(disk_kib "$dir/broker/blobs")
# What is under way comes and goes; what is left behind would be in every sample.
while [ "$late" -gt $((early * 2 + 1024)) ] && now=$(disk_kib "$dir/broker/blobs") && ! job_over; do
    late=$now
done
records=$(disk_kib "$dir"/broker/state.db*)
job_wait
same_params "$steps steps"
[ "$late" -le $((early * 2 + 1024)) ] || fail "blobs grew from $early KiB to $late KiB"
[ "$records" -le 40960 ] || fail "the broker's records take $records KiB"
say "ok: blobs $early KiB early in the job, $late KiB late in it; records $records KiB"
after=$(resident_kib idle)
say "after it the worker takes $after KiB, the broker $(resident_kib broker) KiB"
finish TERM idle

# Too little memory for a gradient: not offered, and the job says so.
job_write wide "$(trials 3 2 1)" 2 0.1 1536
train_alone wide
finish TERM house
worker_start house --memory 8MiB
worker_start small --memory 8MiB
job_submit wide
until_true told 'waits for a worker with [0-9]* MiB of memory'
say "ok: $(job_text text)"
! holds_lease small || fail "it was offered what it cannot do"
worker_start large
until_true told 'waits for a trusted worker with [0-9]* MiB of memory'
say "ok: $(job_text text)"
finish TERM house
worker_start house
job_wait
same_params "workers with more memory"
for name in small large house; do
    finish TERM $name
done

# Too little disk for the data set: no lease is given, the job says why, and others do it.
rm -rf "$dir/house" # the receipts in there count, too
worker_start cramped --disk 40KiB
worker_start house --disk 40KiB
job_submit wide
until_true told '2 devices .* MiB of disk that its data needs'
say "ok: $(job_text text)"
! told 'last failure' || fail "a worker was given what its disk cannot hold"
finish TERM house
worker_start house
job_wait
same_params "a house worker with more disk"

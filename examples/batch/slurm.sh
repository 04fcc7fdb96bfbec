#!/bin/sh
#SBATCH --job-name=gradmill --array=0-3 --ntasks=1 --cpus-per-task=1
#SBATCH --requeue --open-mode=append
# A job array of workers for a preemptible partition (docs/guides/lend-a-cluster.md):
#
#   export GRADMILL_BROKER=tcp://HOST:7700 GRADMILL_BROKER_KEY=$HOME/broker.key.pub
#   export GRADMILL_KEY=$HOME/workers.key
#   gradmill key new "$GRADMILL_KEY"
#   sbatch --partition=NAME [--gres=gpu:N] slurm.sh [OPTIONS OF THE WORKERS]
#
# Each worker computes on the GPUs that Slurm gives it, or else on its CPUs. The workers of all arrays share the key's
# 16 slots, of which each device takes one. A worker's folder in GRADMILL_HOME is named after its key and first slot.
job=${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}${SLURM_ARRAY_TASK_ID:+_$SLURM_ARRAY_TASK_ID} # as squeue names it
key=$(basename "${GRADMILL_KEY:-worker}" .key | tr -c 'A-Za-z0-9\n' -)

# Prints one squeue field of this job. It retries, since a busy Slurm controller may not answer.
job_field() {
    for seconds in 1 2 4 8; do
        SLURM_TIME_FORMAT=%s squeue --noheader --jobs="$job" --format="$1" && return
        sleep $seconds
    done
    echo "slurm.sh: squeue does not answer, so the time limit or the requeue may be missed" >&2
}

devices=${SLURM_GPUS_ON_NODE:-0}
[ "$devices" -eq 0 ] || export GRADMILL_DEVICE="${GRADMILL_DEVICE:-gpus}"
case ${GRADMILL_DEVICE:-cpu} in
    *cpu* | *all*)
        set -- --threads "${SLURM_CPUS_PER_TASK:-1}" "$@"
        devices=$((devices + 1))
        ;;
esac
[ "$devices" -gt 0 ] || devices=1

# A worker claims slots in its job's comment, as in "gradmill:workers:4+2". Lock files would not do, because some
# shared file systems keep their locks on each node. A claim also ends with its job, however that ends.
comment=$(job_field %k | sed 's/^(null)$//; s/ *gradmill:[^ ]*$//')
claim() { scontrol update JobId="$job" Comment="$comment${1:+${comment:+ }gradmill:$key:$1+$devices}"; }

# Prints the first slot of every range that would be free for this worker.
ranges_free() {
    others=$(squeue --noheader --all --me --states=CF,R,S,ST,CG --format='%i %k') || return
    printf '%s\n' "$others" | awk -v job="$job" -v key="$key" -v count="$devices" '
        $1 != job && split($NF, claim, /[:+]/) == 4 && claim[1] == "gradmill" && claim[2] == key {
            for (slot = claim[3] - count + 1; slot < claim[3] + claim[4]; slot++) blocked[slot] = 1
        }
        END { for (slot = 0; slot + count <= 16; slot++) if (!(slot in blocked)) print slot }'
}

# Claims free slots for this worker. If two workers claim a slot at once, at least one sees the
# other's claim afterwards, and tries again later.
slots_take() {
    for _ in $(seq 30); do
        slot=$(ranges_free | sed -n 1p)
        [ -n "$slot" ] && claim "$slot" && ranges_free | grep -qx "$slot" && return
        claim ''
        sleep "$(shuf -i 0-3000 -n 1)e-3"
    done
    return 1
}
if ! slots_take; then
    echo "slurm.sh: could not claim $devices of the key's 16 slots: if other workers have them, use another key" >&2
    exit 1
fi

# A worker that knows the time limit takes no task that would outlast it.
end=$(job_field %e)
case $end in
    '' | *[!0-9]*) ;; # The job has no time limit.
    *) left=$((end - $(date +%s))) && set -- --for "$((left > 0 ? left : 1))s" "$@" ;;
esac

# Only processes started by srun get SIGTERM as soon as the job is preempted.
srun --cpus-per-task="${SLURM_CPUS_PER_TASK:-1}" gradmill worker --slot "$slot" --label "$job" \
    --dir "${GRADMILL_HOME:-$HOME/gradmill}/$key-$slot" --exit-when-idle 30m --grace 5s "$@"
code=$?

# Exit code 75 means that the worker was interrupted. Requeue the job unless scancel caused that, in
# which case its state is no longer RUNNING.
if [ "$code" -eq 75 ] && [ "$(job_field %T)" = RUNNING ]; then
    scontrol requeue "$job" && sleep 60 # The requeue ends this script.
    echo "slurm.sh: the job was not requeued, so submit it again" >&2
fi
exit "$code"

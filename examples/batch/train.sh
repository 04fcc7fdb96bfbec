#!/bin/sh
#SBATCH --job-name=gradmill-train --ntasks=1 --cpus-per-task=4 --gres=gpu:1 --mem=32G --time=4:00:00
#SBATCH --requeue --open-mode=append
# Trains a job under Slurm, however often it is preempted or meets its time limit (docs/guides/run-on-a-cluster.md):
#
#   gradmill pull ORG/NAME    # on the login node, since training downloads nothing
#   sbatch [OPTIONS OF SBATCH] train.sh [JOB --out DIR] [OPTIONS OF TRAIN]
#
# The defaults are job.json and the folder model. Options of sbatch replace those above, and --gres=none trains on CPUs.
case ${1:--} in -*) set -- job.json --out model "$@" ;; esac
job=${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}${SLURM_ARRAY_TASK_ID:+_$SLURM_ARRAY_TASK_ID} # as squeue names it

# Prints one squeue field of this job. It retries, since a busy Slurm controller may not answer.
job_field() {
    for seconds in 1 2 4 8; do
        SLURM_TIME_FORMAT=%s squeue --noheader --jobs="$job" --format="$1" && return
        sleep $seconds
    done
    echo "train.sh: squeue does not answer, so the time limit or the requeue may be missed" >&2
}

# A job that has GPUs should fail rather than train on the CPU if they do not work.
[ "${SLURM_GPUS_ON_NODE:-0}" -eq 0 ] || export GRADMILL_DEVICE="${GRADMILL_DEVICE:-gpus}"
[ "${GRADMILL_DEVICE:-cpu}" != cpu ] || set -- --threads "${SLURM_CPUS_PER_TASK:-1}" "$@"

end=$(job_field %e)
case $end in
    '' | *[!0-9]*) ;; # The job has no time limit.
    *) left=$((end - $(date +%s))) && set -- --for "$((left > 0 ? left : 1))s" "$@" ;;
esac

# Only processes started by srun get SIGTERM as soon as the job is preempted. By default, SIGKILL follows 30 s later.
srun --cpus-per-task="${SLURM_CPUS_PER_TASK:-1}" gradmill train --grace 25s "$@"
code=$?

# Exit code 75 means that training was interrupted. Requeue the job unless scancel caused that, in
# which case its state is no longer RUNNING.
if [ "$code" -eq 75 ] && [ "$(job_field %T)" = RUNNING ]; then
    scontrol requeue "$job" && sleep 60 # The requeue ends this script.
    echo "train.sh: the job was not requeued, so submit it again" >&2
fi
exit "$code"

#!/bin/sh
#SBATCH --job-name=gradmill --array=0-3 --ntasks=1 --cpus-per-task=1
#SBATCH --requeue --open-mode=append
# A job array of workers for a preemptible partition (docs/guides/run-on-a-cluster.md):
#
#   export GRADMILL_BROKER=tcp://HOST:7700 GRADMILL_BROKER_KEY=$HOME/broker.key.pub
#   export GRADMILL_KEY=$HOME/workers.key
#   gradmill key new "$GRADMILL_KEY"
#   sbatch --partition=NAME slurm.sh [OPTIONS OF THE WORKERS]
#
# The workers share the key. Each has its own directory, which it reuses after a requeue.
member=${SLURM_ARRAY_TASK_ID:-0}
label=${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}${SLURM_ARRAY_TASK_ID:+_$member} # as squeue and scancel name it

# Only processes started by srun get SIGTERM as soon as the job is preempted.
srun gradmill worker --slot "$member" --label "$label" --dir "${GRADMILL_HOME:-$HOME/gradmill}/worker-$member" \
    --threads "${SLURM_CPUS_PER_TASK:-1}" --exit-when-idle 30m --grace 5s "$@"
code=$?

# Exit code 75 follows both preemption and scancel. Only a preempted job is requeued.
if [ "$code" -eq 75 ] && ! scontrol show job "$SLURM_JOB_ID" | grep -q 'PreemptTime=None'; then
    scontrol requeue "$SLURM_JOB_ID"
    sleep 60 # the requeue ends this script
fi
exit "$code"

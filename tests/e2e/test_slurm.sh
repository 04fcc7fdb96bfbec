#!/bin/sh
# Workers of a cluster's array compute a job. Somebody else's job needs the place of two: they make room
# by themselves, come back, and the weights are those of the job alone. Slurm itself runs on the loopback.
for program in slurmctld slurmd munged srun; do
    command -v $program >/dev/null || [ -x /usr/sbin/$program ] || exit 77
done
[ "$(id -u)" -eq 0 ] || exit 77
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"

# shellcheck source=tests/e2e/slurm.sh
. "$(dirname "$0")/slurm.sh"

back() { # COUNT: so many were requeued, and run again
    [ "$(scontrol show job 2>/dev/null | grep -c 'Restarts=1 ')" -eq "$1" ] && running 4
}
at_work() { # each worker of the array has been given a task
    for member in 0 1 2 3; do
        cat "$dir/home/worker-$member"/receipts/*.cborseq 2>/dev/null | grep -aq urn:gradmill:lease || return 1
    done
}

market_open "$1"
job_write job 30 4 0
train_alone job
# shellcheck disable=SC2119 # none of the arguments
broker_start
slurm_start
trap 'slurm_stop; market_close' EXIT
mkdir "$dir/bin"
case $gradmill in /*) ;; *) gradmill=$PWD/$gradmill ;; esac
ln -s "$gradmill" "$dir/bin/gradmill"
key_make array
GRADMILL_FOR=10m PATH=$dir/bin:$PATH GRADMILL_KEY=$dir/array.key GRADMILL_HOME=$dir/home GRADMILL_BROKER=$address GRADMILL_BROKER_KEY=$dir/broker.key.pub \
    sbatch --partition=idle --output="$dir/array-%a.log" "$(dirname "$0")/../../examples/batch/slurm.sh" ||
    fail "the array was refused"
until_true running 4
worker_start house
job_submit job
until_true at_work
until_true has_label "$(squeue -h -n gradmill -o %i | head -n 1)"

srun --partition=owner --ntasks=2 --job-name=owner true || fail "the owner's job ended with $?"
# Only a worker that leaves by itself says so; one that Slurm kills after the grace time does not.
[ "$(grep -l 'preempted: start the worker again' "$dir"/array-?.log | wc -l)" -eq 2 ] || fail "two were to make room"
until_true back 2
job_wait
same_params "a job on a cluster"
scancel -n gradmill
until_true gone

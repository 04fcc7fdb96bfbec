#!/bin/sh
# Follows the Slurm part of docs/guides/lend-a-cluster.md on a real Slurm. The job array's four
# workers must be listed, train a job to the weights of local training, be paid, and exit.
# shellcheck disable=SC2034 # job_write then leaves twins at their default
GM_E2E_TWINS=yes
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
# shellcheck source=tests/e2e/slurm.sh
. tests/e2e/slurm.sh
slurm_require
reader_open "$1"
job_write job 20 4 0
train_alone job
broker_start --price 1000
worker_start house
trap 'slurm_stop; reader_stop; market_close' EXIT
slurm_start
cp "$dir/broker.key.pub" "$sources/examples/batch/slurm.sh" .

all_offered() { [ "$(gradmill offers --json | wc -l)" -eq 4 ]; }

export SBATCH_TIMELIMIT=10 # so that no worker outlives a test that is killed
reader_follow lend-a-cluster.md -e "s,tcp://HOST:7700,$address," -e s/PARTITION/idle/ \
    -e 's/^gradmill members/operate members/' -e '/^squeue/i until_true all_offered' -e '/^gradmill account/i paid_job_submit; job_wait'

same_params "a job on the cluster"
has_earned workers.key.pub || fail "the array earned nothing"
until_true gone

#!/bin/sh
# Checks that the broker and workers of docker/compose.yaml train a job, first on the CPU and then,
# on the same volumes, with the GPU of compose.gpu.yaml.
#
#   test_compose.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/compose.sh
. "$(dirname "$0")/compose.sh"

market_runs() { # SLOT=BACKEND...
    for service in broker house worker; do service_start $service; done
    until_true is_healthy broker
    until_true worker_has "$@"
    job_until job worker_is_paid
    for service in worker house broker; do
        finish TERM $service
        [ "$code" = 0 ] || fail "$service ends with $code"
    done
    rm -r "$dir/volumes/worker/gradmill-worker/receipts"
}

job_write job 6 4 0
train_alone job
compose_up compose.yaml
key=$(key_hex broker)
market_runs 0=cpu
compose_up compose.yaml compose.gpu.yaml
[ "$(key_hex broker)" = "$key" ] || fail "the second start has replaced the keys"
market_runs 0=cpu 1=cuda
templates_all_ran compose

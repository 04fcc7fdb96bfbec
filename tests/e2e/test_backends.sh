#!/bin/sh
# Devices of different kinds in one market give the weights of the processor alone: a worker on the
# cpu backend beside one on OpenCL. The house, on the processor, replays every result.
. "$(dirname "$0")/market.sh"
market_open "$1"

"$gradmill" devices --no-test --json | grep -q '"backend":"opencl"' || {
    echo "SKIPPED: no OpenCL device (Debian: pocl-opencl-icd)"
    rm -rf "$dir"
    exit 77
}

ready() {
    grep -q '^worker ' "$dir/$1.log" && return 0
    runs "$1" || fail "$1 did not start"
    return 1
}

# Every run must be right, and they are repeated until both workers have had a task.
both_took_part() {
    [ "$(job_number rejected)" -eq 0 ] || fail "an honest result was rejected"
    has_tokens processor receipt && has_tokens opencl receipt
}

job_write mixed 12 8 1.0
train_alone mixed

broker_start
worker_start house
worker_start processor --backend cpu
worker_start opencl --backend opencl
until_true ready opencl
job_until mixed both_took_part

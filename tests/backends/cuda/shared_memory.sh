#!/bin/sh
# Checks, as ptxas would, that no kernel has more than the 48 KiB of static shared memory that a
# block may use: shared_memory.sh DRIVER
# DRIVER is the fake CUDA driver, in which shared memory consists of static variables.
set -eu

nm -C -S -t d "$1" | awk '
    $3 ~ /^[bBdDu]$/ && /::[a-z0-9_]+$/ && !/::runs$/ {
        function_of = substr($0, index($0, $4))
        sub(/::[a-z0-9_]+$/, "", function_of)
        bytes[function_of] += $2
    }
    END {
        for (name in bytes) {
            count++
            if (bytes[name] > 49152) {
                printf "%s: %d bytes of shared memory\n", name, bytes[name]
                faults++
            }
        }
        printf "%d functions with shared memory\n", count
        exit count == 0 || faults > 0
    }'

#!/bin/sh
# A simulated GPU behind a home connection must spend most of its time computing the steps of an 8B
# adapter, and not on transfers: simulate_8b.sh GRADMILL
set -eu
figure() { echo "$said" | sed -n "s/.*\"event\":\"job\".*\"$1\":\([^,}]*\).*/\1/p"; }

expect() { # SECONDS_ALONE SHARE
    [ "$(figure state)" = '"done"' ] &&
        awk "BEGIN { exit !($(figure alone_seconds) > $1 && $(figure computing_share) >= $2 && $(figure computing_share) < 1) }" &&
        return
    echo "FAILED: $said" >&2
    exit 1
}

said=$(sh bench/market/simulate-8b "$1" --json)
expect 10000 0.85
checking=$(echo "$said" | sed -n 's/.*"checking":\([^,}]*\).*/\1/p')
awk "BEGIN { exit !($checking > 0.0001 && 1000 * $checking < 1) }" || { echo "FAILED: audits take $checking of the cores" >&2; exit 1; }

# Here a slower trusted GPU finishes each of the provider's shards before its upload ends, so no
# upload ever shows the broker how slow that link is.
said=$(STEPS=600 sh bench/market/simulate-8b "$1" --house-gflops 10000 --house-memory 1TiB --json)
expect 1900 0.7

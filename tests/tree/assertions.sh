#!/bin/sh
# assertions.sh PROGRAM: checks that Criterion reports every failed assertion, with its location and
# message.
set -eu
claims=$(grep -c '^FALSE_CLAIM' tests/tree/assertions.c)
if said=$(GM_SKIPS=fail LC_ALL=C "$1" --color=never 2>&1); then
    echo "false claims passed: $said"
    exit 1
fi
echo "$said"
echo "$said" | grep -q "Passing: 0 | Failing: $claims | Crashing: 0"
echo "$said" | grep -A 2 'assertions.c:[0-9]*: ' | grep -q 'one == 2: one is 1'
env -u GM_SKIPS "$1" --filter false_claim/skip

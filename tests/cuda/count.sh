#!/bin/sh
# The count of the traced 8B step keeps what was reached, and the simulator's cost of a trace lies between its two
# figures: count.sh BENCH-LAUNCHES
set -eu
bench/gpu/count --json --launches "$1" | python3 -c '
import json, sys
count = json.load(sys.stdin)
print(count)
trace_ms = count["traced_ms"] - count["untraced_ms"]
assert 0 < trace_ms <= 0.05 * count["untraced_ms"]
assert 2048 / count["traced_ms"] * 1000 >= 2900
assert trace_ms <= count["simulated_trace_ms"] <= trace_ms + count["hashing_ms"]'

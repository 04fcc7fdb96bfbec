#!/bin/sh
# Guards against regressions in the calculated time of an 8B step with hashing. The market
# simulator's cost of hashing must lie between the estimates with and without overlap. Usage:
# count.sh BENCH-LAUNCHES
set -eu
bench/gpu/count --json --launches "$1" | python3 -c '
import json, sys
count = json.load(sys.stdin)
print(count)
trace_ms = count["traced_ms"] - count["untraced_ms"]
assert 0 < trace_ms <= 0.05 * count["untraced_ms"]
assert 2048 / count["traced_ms"] * 1000 >= 2900
assert trace_ms <= count["simulated_trace_ms"] <= trace_ms + count["hashing_ms"]'

# A step of the exported ResNet-50 must take less than 25 ms in bf16, and is fused in f32 too.
for precision in bf16 f32; do
    bench/gpu/count --json --launches "$1" --exported bench/gpu/resnet50.json --precision $precision
done | python3 -c '
import json, sys
bf16, f32 = map(json.loads, sys.stdin)
print(bf16, f32)
assert bf16["ms"] < 25 and bf16["traced_ms"] < 31 and f32["ms"] < 34'

# int8 must beat f32 on a T4, and native bf16 on the GPUs that have it. Its hashing must take as
# long as that of bf16.
for run in 't4 f32' 't4 int8' '4090 bf16' '4090 int8' '5090 bf16' '5090 int8'; do
    bench/gpu/count --json --launches "$1" --card "${run% *}" --precision "${run#* }"
done | python3 -c '
import json, sys
t4_f32, t4, ada_bf16, ada, blackwell_bf16, blackwell = map(json.loads, sys.stdin)
assert t4_f32["traced_ms"] >= 2.5 * t4["traced_ms"]
for bf16, int8 in ((ada_bf16, ada), (blackwell_bf16, blackwell)):
    assert int8["traced_ms"] <= bf16["traced_ms"]
    assert int8["traced_ms"] - int8["untraced_ms"] <= 1.02 * (bf16["traced_ms"] - bf16["untraced_ms"])'

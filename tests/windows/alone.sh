#!/bin/sh
# Tests the Windows zip on its own. At every SIMD level of this CPU it must pass the self-test, and
# finish stored runs of earlier releases with their known hashes. It must refuse what needs Linux,
# and a double click must write the GPU report. This also runs on a real Windows.
#
#   alone.sh ZIP
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh

for file in LICENSE docs/guides/windows.md $(sed -n 's,^  \([a-z]*\) .*,licences/\1.txt,p' "$unpacked/BUILD.txt"); do
    [ -s "$unpacked/$file" ] || fail "the zip has no $file"
done
for licence in "$unpacked"/licences/*; do
    grep -qi 'copyright' "$licence" || fail "$licence is no licence"
done

# Take the SIMD levels from /proc/cpuinfo, independently of the program's own detection.
levels=scalar
! grep -qw avx2 /proc/cpuinfo || levels="$levels avx2"
! grep -qw avx512bw /proc/cpuinfo || levels="$levels avx512"
expect 0 "${levels##* }" devices --no-test
for level in $levels; do
    expect 0 'all well' selftest --device cpu --level "$level"
    mkdir "$level"
    tar -xJf "$sources/tests/stored/version3.txz" -C "$level" --no-same-owner
    expect 0 743fac0bd302c01b0327a9e8427e1a2d843910170973feb86aa7338ddaa574dc \
        train "$level/job.json" --out "$level/run" --resume --device cpu --level "$level"
    grep -q 'resuming after step' said.txt || fail "the run that Linux had stopped did not resume"
    for sample in store3 store5-adapter store6-quantized int8-1 int8-2 tensor24-2 tensor25-1; do
        mkdir "$level/$sample"
        tar -xJf "$sources/tests/stored/$sample.tar.xz" -C "$level/$sample" --no-same-owner
        expect 0 "$(cat "$level/$sample/job.expected")" \
            train "$level/$sample/jobs/job.json" --out "$level/$sample/run" --resume --device cpu --level "$level"
    done
    echo "ok: $level"
done

job_write job 2
for words in 'broker --listen tcp://127.0.0.1:0' up demo simulate 'data show' 'train job.json --out out --ssh localhost'; do
    # shellcheck disable=SC2086 # a verb and its options
    expect 5 'not available on Windows.* WSL2' $words
done
printf 'PAR1PAR1' >rows.parquet
params job.json model >/dev/null
expect 3 'Python package is not available on Windows.* WSL2' eval model rows.parquet

# Without a GPU the report fails, but is written. It would take minutes if OpenCL had a device.
report=$unpacked/gpu-proof-1/kernels.json
(cd / && OCL_ICD_VENDORS=/dev/null HF_ENDPOINT=none MSYS_NO_PATHCONV=1 ${wine:+"$wine"} cmd /c "$(windows_path "$unpacked/gpu-report.cmd")") \
    </dev/null >said.txt 2>&1 || true
if ! grep -q '"passed"' "$report" || ! grep -q Windows "$report" || ! grep -q 'please attach' said.txt; then
    cat said.txt
    fail "a double click wrote no report"
fi

#!/bin/sh
# The GPU kit is small, and its proof and benchmark run on the stand-in driver without a route or a compiler. Since the
# stand-in is slow, the seeded base is tiny and the report covers one operation.
#
#   gpu_kit.sh BUILD
set -eu
fake=$PWD/build/tests/backends/cuda/fake/lib
[ -e "$fake/libcuda.so.1" ] || { echo "SKIPPED: build/ has no stand-in driver" && exit 77; }
unshare -n true || { echo "SKIPPED: network namespaces need root" && exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "FAILED: $1" && exit 1; }

archive=$(packaging/gpu-kit "$1" "$work")
[ "$(wc -c <"$archive")" -lt 15000000 ] || fail "the kit has $(wc -c <"$archive") bytes"
cd "$work"
tar -xf "$archive"
cd gradmill-gpu-kit
mkdir tools
ln -s "$(python3 -c 'import sys; print(sys.executable)')" tools/python3
ln -s "$(command -v ip)" tools/
cat >bin/short <<END
#!/bin/sh
[ "\$1" != selftest ] || set -- "\$@" --only relu
exec "$PWD/bin/gradmill" "\$@"
END
chmod +x bin/short
offline() { # COMMAND...
    # shellcheck disable=SC2016 # The inner shell expands it.
    unshare -n env -i PATH="$PWD/tools" HOME="$work" LD_LIBRARY_PATH="$fake" OCL_ICD_VENDORS=/dev/null \
        /bin/sh -c 'ip link set lo up && exec "$@"' - "$@"
}

sed -i 's/"base": "proof"/"base": "tiny"/' examples/proof/seeded.json
sed -i '11,$d' examples/chat/chats.jsonl
! offline scripts/gpu-proof --pin bin/gradmill pinned || fail "the published model was pinned without a network"
{
    for log in pinned/seeded-train-*.log; do
        name=${log#*train-}
        sed -n "s,.*\"params\":\"\([^\"]*\)\".\"profile\":\"\([^\"]*\)\".*,seeded-train ${name%.log} \2 \1,p" "$log"
    done
    sed 's/.*"tokens":\[\([^]]*\)\],"logprobs":\[\([^]]*\)\].*/seeded-answer \1 \2/' pinned/seeded-answers.jsonl
} >examples/proof/pins.txt
offline scripts/gpu-proof bin/short proof || fail "the proof has failed"
grep -q 'tensor25/2: passed, native' proof/summary.txt || fail "the tensor cores were not used"
grep -q 'with the seeded base; the published model could not be had' proof/summary.txt || fail "the base is not named"
offline bench/gpu/run bin/gradmill figures qlora decoding --small || fail "$(cat figures/*.log)"
grep -q '^| decoding .* tokens/s | .* tokens/s | [0-9]' figures/results.md || fail "$(cat figures/results.md)"

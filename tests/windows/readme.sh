#!/bin/sh
# Runs the README's commands, without --ssh, on the published model from huggingface.co. If the
# Linux program is given, the hash must match its own, and each system must replay the other's
# result. Without it, this also runs on a real Windows.
#
#   readme.sh ZIP [LINUX-PROGRAM]
set -eu
model=HuggingFaceTB/SmolLM2-135M-Instruct
if ! curl -fsIL -m 60 "${HF_ENDPOINT:-https://huggingface.co}/$model/resolve/main/config.json" >/dev/null; then
    echo "SKIPPED: $model cannot be had from here"
    exit 77
fi
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh
# Use only the system's CA certificates, which Wine takes from Linux.
unset HF_HUB_CACHE HUGGINGFACE_HUB_CACHE SSL_CERT_FILE SSL_CERT_DIR REQUESTS_CA_BUNDLE CURL_CA_BUNDLE
cache=$PWD/cache
HF_HOME=$(windows_path "$cache")
export HF_HOME

mkdir bin
printf '#!/bin/sh\nexec "%s" "$@"\n' "$exe" >bin/gradmill
chmod +x bin/gradmill
cp -R "$unpacked/examples" .
tr -d '\r' <"$unpacked/README.md" | sed -n '/^head -n /,/^```/p' | sed '$d; s/ --ssh [^ ]* --vouch//' >lines.sh
grep -q '^gradmill generate keeper --chat' lines.sh || fail "the README has other lines now"
# Shorten the job in quick test runs, since it takes minutes and is run four times.
short=${GM_TRIALS:+--set train.steps=4}
[ -z "$short" ] || export GRADMILL_THREADS=1
sed -i "s/^gradmill init .*/& $short/" lines.sh
echo "Who are you?" | PATH=$PWD/bin:$PATH sh -ex lines.sh >readme.log 2>&1 || {
    cat readme.log
    fail "the README's lines have failed"
}
grep -q '^The result is better than its base' readme.log || fail "eval found no gain"
grep -q '^Reproduced' readme.log || fail "verify has not reproduced the result"
tail -n 12 readme.log
[ -n "$linux" ] || exit 0

# Linux takes the model from the cache that Windows has filled.
replay="--base $model --data train.jsonl --replay all"
(
    export HF_HOME="$cache" HF_HUB_OFFLINE=1
    gradmill=$linux
    # shellcheck disable=SC2086 # an option
    expect 0 . init $model train.jsonl --out linux.json $short
    cmp job.json linux.json || fail "the systems wrote different job files"
    hash=$(params linux.json linux)
    grep -q "params  *$hash" readme.log || fail "Linux ends in other weights, $hash"
    # shellcheck disable=SC2086 # options
    expect 0 '^Reproduced' verify keeper $replay
    echo "ok: both systems end in $hash"
)
# shellcheck disable=SC2086
expect 0 '^Reproduced' verify linux $replay

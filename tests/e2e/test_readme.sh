#!/bin/sh
# Runs the README's fine-tuning commands with the published model. The model is pulled from
# huggingface.co into the user's cache and once more through tests/cli/hub_server.py, and is then
# trained, prompted, loaded in transformers, and trained to the same hash through a broker.
# GM_PYTHON names a Python that has peft and transformers.
python=${GM_PYTHON:-/usr/bin/python3}
model=HuggingFaceTB/SmolLM2-135M-Instruct
if ! "$python" -c 'import peft, transformers' 2>/dev/null; then
    echo "SKIPPED: $python cannot import peft and transformers (GM_PYTHON names another one)"
    exit 77
fi
if ! curl -fsIL -m 60 -o /dev/null "${HF_ENDPOINT:-https://huggingface.co}/$model/resolve/main/config.json"; then
    echo "SKIPPED: $model cannot be had from here"
    exit 77
fi
GM_E2E_PATIENCE_S=${GM_E2E_PATIENCE_S:-7000}
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
sources=$PWD
began_s=$(date +%s)
passed() { say "ok after $(($(date +%s) - began_s)) s: $*"; }

published=$("$gradmill" pull $model --json | text_field folder)
[ -n "$published" ] || fail "the model was not pulled"
passed "pulled from the hub"

cd "$dir" || exit 1
mkdir -p hub/HuggingFaceTB bin
ln -s "$published" hub/$model
ln -s "$sources/examples" examples
ln -s "$gradmill" bin/gradmill
python3 "$sources/tests/cli/hub_server.py" hub >port.txt &
echo $! >hub.pid
until_true test -s port.txt
unset HF_HUB_CACHE HUGGINGFACE_HUB_CACHE HF_TOKEN HF_TOKEN_PATH
HF_ENDPOINT=http://127.0.0.1:$(cat port.txt)
export HF_ENDPOINT HF_HOME="$dir/home" HF_HUB_OFFLINE=1 no_proxy=127.0.0.1

question="Who are you?"
# Drop --ssh so that this machine trains. tests/guides/train-over-ssh.sh covers a remote host.
sed -n '/^head -n /,/^```/p' "$sources/README.md" | sed '$d; s/ --ssh [^ ]* --vouch//' >lines.sh
grep -q '^gradmill generate keeper --chat' lines.sh || fail "the README has other lines now"
echo "$question" | PATH=$dir/bin:$PATH sh -ex lines.sh >readme.log 2>&1 || fail "the README's lines ended with $?"
diff -r "$published" home/hub/models--*/snapshots/* || fail "the two hubs gave different files"
alone=$(grep -o 'params  *[0-9a-f]\{64\}' readme.log | tail -n 1 | sed 's/.* //')
[ -n "$alone" ] || fail "training named no params"
grep -q '^The result is better than its base' readme.log || fail "eval found no gain"
sed 's/ That covers only the files that provenance.json lists.*//' readme.log | grep -qxF "$(grep '^Reproduced' "$sources/README.md")" ||
    fail "verify does not say what the README says"
tail -n 12 readme.log >&2
passed "the README's lines"

ours=$("$gradmill" generate keeper --chat --prompt "$question" --temperature 0 --tokens 24)
theirs=$("$python" "$sources/tests/e2e/readme.py" keeper "$question" "$published" train.jsonl) ||
    fail "transformers does not take the result"
[ "$ours" = "$theirs" ] || fail "we answer \"$ours\", and transformers \"$theirs\""
passed "transformers answers the same: $ours"

start broker broker --open --listen "$address" --key broker.key --house house.key.pub --dir broker --json
until_true broker_ready
start house worker --broker "$address" --broker-key broker.key.pub --key house.key --dir house
job=$(ask submit job.json --wait --json | text_field job)
[ -n "$job" ] || fail "no job was submitted"
job_wait
same_params "through a broker"
passed "all"

#!/bin/sh
# Buyer, broker and trusted worker share one machine and its Hugging Face cache. The base model must
# be downloaded only once and stored only once outside the cache, a host can pull it before there is
# a job, and the cache must not leak private models to other buyers.
# shellcheck disable=SC1091,SC2154 # what market.sh and hub.sh set
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
. "$(dirname "$0")/hub.sh"
export XDG_CONFIG_HOME="$dir/config" GRADMILL_THREADS=1 HF_ENDPOINT="$hub" TMPDIR="$dir/tmp"
unset HF_TOKEN
mkdir "$TMPDIR"
text_make | head -n 30 >"$dir/text.txt"
base_train base 1
base_train private 2
cd "$dir" || exit 1
cat >lora.json <<END
{ "version": 1, "name": "lora", "model": { "base": "good/one" }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": 2, "batch": 2, "seq": 16, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END
base_bytes=$(wc -c <base/model.safetensors)

offer() { mkdir -p "owners/$1" && cp "$2/config.json" "$2/model.safetensors" "owners/$1"; } # REPOSITORY BASE
pool_start() { # OPTIONS
    [ ! -f up.pid ] || finish TERM up
    rm -rf pool config up.log
    # Audits are off, because their evidence is stored among the blobs and can be half the size of
    # this tiny base model, which would upset the count of copies.
    start up up --dir pool --listen "tcp://127.0.0.1:$port" --segments always --audit-samples 0 "$@"
    until_true grep -q 'gradmill submit' up.log
}
submit() { # SAID OPTIONS
    said=$1
    shift
    "$gradmill" submit lora.json "$@" >submit.log 2>&1 || fail "submit ended with $?"
    grep -q -e "$said" submit.log || fail "submit does not say: $said"
}
downloaded() { [ "$(downloads)" -eq "$1" ] || fail "$2: the Hub has sent the base $(downloads) times, and not $1"; }
holds() { # COPIES FOLDER, to the nearest whole base
    copies=$(find "$2" -type f -printf '%s\n' | awk -v base="$base_bytes" '{ sum += $1 } END { printf "%.0f", sum / base }')
    [ "$copies" -eq "$1" ] || fail "$2 holds $copies copies of the base, and not $1"
}

offer good/one base
"$gradmill" pull good/one >/dev/null 2>&1 || fail "the laptop cannot pull"
HF_HOME=$dir/host-cache "$gradmill" pull good/one >/dev/null 2>&1 || fail "the host cannot pull"
train_alone lora
for options in '' "--hub $hub"; do
    rm -rf host host.log model
    # shellcheck disable=SC2086 # its words
    pool_start $options
    HF_HOME=$dir/host-cache start host worker --join "$(grep 'gradmill worker' up.log | tail -n 1 | cut -d "'" -f 2)" --dir host --hub "$hub"
    until_true grep -q 'slot 0' host.log
    submit "^params  $alone" --out model
    grep -q ': ran [0-9]* step' host.log || fail "the host has not computed"
    downloaded 2 "up $options"
    holds 1 pool/blobs
    for folder in pool/trusted host model tmp; do holds 0 $folder; done
    finish TERM host
done
grep -q 'the broker has good/one from the Hub' submit.log || fail "a broker with a Hub has taken an upload"
holds 0 pool/hub
holds 1 home

# A cached file is used only if it has the hash that the Hub reports, whatever its name is and
# whatever the job says.
cached=$(realpath home/hub/models--good--one/snapshots/*/model.safetensors)
cp private/model.safetensors "$cached"
pool_start --hub "$hub"
submit "uploads the base good/one .*has other bytes than the job's"
downloaded 3 "a changed cache"
cmp private/model.safetensors "$cached" || fail "the broker has changed the cache"

# Having a gated model in the cache must not bypass the Hub's access control.
offer gated/two base
mv home/hub/models--good--one home/hub/models--gated--two
cp base/model.safetensors home/hub/models--gated--two/snapshots/*/model.safetensors
submit 'uploads the base gated/two .*gated or private' --set model.base=gated/two
say "ok: one download and one copy beside the cache"

#!/bin/sh
# An SSH host downloads a public base model from the Hugging Face Hub itself, in parallel with the
# laptop. Other base models go through the tunnel.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
server=$(realpath "$(dirname "$0")/../cli/hub_server.py")
hosts_open "$@"
job_write first 1 1 0
sed -i 's/"n_embd": 16, "n_layer": 1/"n_embd": 512, "n_layer": 2/' config.json
"$gradmill" train first.json --out base --threads 1 --json >/dev/null || fail "no model to begin with"
base_bytes=$(wc -c <base/model.safetensors)

downloads() { grep -c '^store GET' "$1-hub/log"; }
sent() { ip -s -j link show lan | sed 's/.*"rx":{"bytes":\([0-9]*\).*/\1/'; }

# run BASE HOST FOLDER: trains an adapter on the host, and sets $tunnel_bytes to what the laptop has
# sent.
run() {
    cat >lora.json <<END
{ "version": 1, "name": "lora", "model": { "base": "$1" }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": 3, "batch": 2, "seq": 16, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END
    tunnel_bytes=$(sent)
    laptop train lora.json --vouch --ssh "$2" --out "$3"
    [ "$code" = 0 ] || fail "$3 has ended with $code"
    tunnel_bytes=$(($(sent) - tunnel_bytes))
    train_alone lora
    rm -r alone-lora
    says "params  $alone"
    say "ok: $3: $tunnel_bytes bytes were sent, and the base has $base_bytes"
}

host_make box
hub_start "$server" box
echo "SetEnv HF_ENDPOINT=$hub" >>box.config # its own mirror, since each Hub listens on a loopback
host_own box
host_boot box
host_make offline 'SetEnv HF_ENDPOINT=http://127.0.0.1:1'
host_own offline
host_boot offline
hub_start "$server" laptop
export HF_ENDPOINT="$hub" HF_TOKEN=secret

run good/base box public
says 'box: fetching good/base from the Hub'
! grep 'uploads the base' last.log || fail "an upload is announced"
[ "$(downloads laptop) $(downloads box)" = '1 1' ] || fail "the base was not downloaded once on each side"
[ "$tunnel_bytes" -lt $((base_bytes / 4)) ] || fail "the base went through the tunnel"
! grep -i 'secret\|bearer' box-hub/log || fail "the host has the token"

run good/base box again
[ "$(downloads laptop) $(downloads box)" = '1 1' ] || fail "the base was downloaded again"

run good/base offline unreachable
says 'offline: the base goes through the tunnel (.* at 20 Mbit/s up), because the host cannot fetch it'
[ "$tunnel_bytes" -gt "$base_bytes" ] || fail "the base came from elsewhere"

rm -r box/.cache/huggingface
run gated/base box gated
says 'gets the model through its tunnel (.* at 20 Mbit/s up)'
! grep gated box-hub/log || fail "the host was told the name of a base that is not public"

# Helpers for jobs whose base model is on the Hugging Face Hub. They use two fake Hubs
# (tests/cli/hub_server.py), one for the buyer and one for the workers. Call market_open first.
# shellcheck shell=sh disable=SC2034,SC2154
unset HTTPS_PROXY https_proxy HTTP_PROXY http_proxy HF_HUB_CACHE HF_HUB_OFFLINE

hub_start() { # NAME: $hub
    mkdir -p "$dir/$1"
    python3 tests/cli/hub_server.py "$dir/$1" >"$dir/$1.log" &
    echo $! >"$dir/$1.pid"
    until_true test -s "$dir/$1.log"
    hub=http://127.0.0.1:$(head -n 1 "$dir/$1.log")
}
hub_start buyers
buyers_hub=$hub
hub_start owners
export HF_HOME="$dir/home" HF_ENDPOINT="$buyers_hub" HF_TOKEN=secret # workers and brokers have these too, unless a story hides the cache

base_train() { # NAME SEED
    job_write first 1 1 0
    sed -i 's/"n_embd": 16, "n_layer": 1/"n_embd": 256, "n_layer": 2/' "$dir/config.json"
    "$gradmill" train "$dir/first.json" --set model.init_seed="$2" --out "$dir/$1" --half --threads 1 --json >/dev/null ||
        fail "no model to begin with"
}

# publish REPOSITORY BASE [OTHER-BASE]: puts the model BASE on both Hubs and pulls it as the buyer.
# If OTHER-BASE is given, the workers' Hub serves that instead.
publish() {
    mkdir -p "$dir/buyers/good/${1#*/}" "$dir/owners/$1"
    cp "$dir/$2/config.json" "$dir/$2/model.safetensors" "$dir/buyers/good/${1#*/}"
    cp "$dir/${3:-$2}/config.json" "$dir/${3:-$2}/model.safetensors" "$dir/owners/$1"
    "$gradmill" pull "good/${1#*/}" >/dev/null 2>&1 || fail "$1 cannot be pulled"
    [ "${1%/*}" = good ] || mv "$HF_HOME/hub/models--good--${1#*/}" "$HF_HOME/hub/models--${1%/*}--${1#*/}"
    : >"$dir/buyers/log"
}

moved() { # in|out: bytes of blobs at the broker
    page_get broker "$(text_field page <"$dir/broker.log")metrics" | sed -n "s/^gradmill_blob_bytes_total{way=\"$1\"} //p"
}

# run REPOSITORY QUANTIZE SAID [OPTIONS]: runs a LoRA job on this base, for which `submit` must
# print SAID. Sets $came and $went to the bytes of blobs that the broker received and sent.
run() {
    cat >"$dir/lora.json" <<END
{ "version": 1, "name": "lora", "model": { "base": "$1"${2:+, \"quantize\": \"$2\"} }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": 2, "batch": 2, "seq": 16, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END
    story="$1 $2" said=$3
    shift 3
    rm -rf "$dir/alone-lora" "$dir/fetched"
    train_alone lora
    came=$(moved in) went=$(moved out)
    job=$(ask submit "$dir/lora.json" --json "$@" 2>"$dir/submit.log" | text_field job)
    grep -q -e "$said" "$dir/submit.log" || fail "$story: submit does not say: $said"
    job_wait
    came=$(($(moved in) - came)) went=$(($(moved out) - went))
    [ "$story" = 'good/six ' ] || [ ! -s "$dir/buyers/log" ] || fail "$story: somebody asked the Hub of HF_ENDPOINT"
    same_params "$story ($came bytes in, $went out)"
}
# The bound is a sixth, because the tiles of the adapter and its optimizer alone are an eighth of
# the size of this tiny base model.
is_small() { [ "$1" -lt $((base_bytes / 6)) ] || fail "$story: $1 bytes, and the base has $base_bytes"; }
is_whole() { [ "$1" -ge $((base_bytes * 9 / 10)) ] || fail "$story: only $1 bytes of $base_bytes"; }
downloads() { grep -c '^store GET' "$dir/owners/log"; }
house_start() {
    [ ! -f "$dir/house.pid" ] || finish TERM house
    rm -rf "$dir/house"
    : >"$dir/house.log"
    HF_HOME=$dir/empty worker_start house "$@"
}

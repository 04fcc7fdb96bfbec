# The tests of `pull` source this file. It starts hub_server.py for the folder hub/ and points
# HF_ENDPOINT at it, with an empty cache in home/. The server's output can be read from descriptor
# 3.
# shellcheck shell=sh disable=SC2034 # the variables are for those who read this file
. tests/cli/lib.sh
command -v python3 >/dev/null || { echo "python3 is not here: no hub to pull from"; exit 77; }
for variable in $(env | sed -n 's/^\(H[FU][A-Z_]*\|[a-zA-Z]*_proxy\|[A-Z]*_PROXY\)=.*/\1/p'); do
    unset "$variable"
done

mkdir hub
mkfifo server
python3 "$sources/tests/cli/hub_server.py" hub >server &
server=$!
trap 'kill $server 2>/dev/null || true; rm -rf "$folder"' EXIT
exec 3<server
read -r port <&3 || fail "the server did not start"
export HF_ENDPOINT="http://127.0.0.1:$port/" HF_HOME="$folder/home"
cache=home/hub/models--
revision=$(printf '5ee1%.0s' 1 2 3 4 5 6 7 8 9 10)

# model ORG/NAME: adds a small model to the mock Hub. All models have the same weights.
seq 1 60000 >weights
model() {
    mkdir -p "hub/$1"
    echo '{"model_type": "llama"}' >"hub/$1/config.json"
    echo '{"version": "1.0"}' >"hub/$1/tokenizer.json"
    cp weights "hub/$1/model.safetensors"
    cp weights "hub/$1/pytorch_model.bin"
    touch "hub/$1/chat_template.jinja"
}

with() { # NAME=VALUE COMMAND...
    (export "${1?}" && shift && "$@")
}

gets() { # how many requests in the server's log match the pattern
    grep -c -e "$1" hub/log || true
}

#!/bin/sh
# Checks that the Windows build shares its model cache with huggingface_hub, which keeps no blobs
# where it cannot make symbolic links.
#
#   hub.sh ZIP LINUX-PROGRAM
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh
unset HF_HUB_CACHE HUGGINGFACE_HUB_CACHE HF_TOKEN
python=$sources/build-hub/bin/python

job_write job 1
mkdir -p hub/org
on_linux params job.json hub/org/model >/dev/null
python3 "$sources/tests/cli/hub_server.py" hub >port.txt 2>hub.log &
server=$!
trap 'kill $server; rm -rf "$folder"' EXIT
first_line_wait $server port.txt
port=$(cat port.txt)
export HF_ENDPOINT="http://127.0.0.1:$port" HF_HUB_DISABLE_SYMLINKS=1

# Prints the path at which huggingface_hub has downloaded or found a file.
theirs() { # HOME FILE
    HF_HOME=$PWD/$1 "$python" -c 'import huggingface_hub, sys
print(huggingface_hub.hf_hub_download("org/model", sys.argv[1]))' "$2"
}
weights_fetches() { grep -c 'GET.*model.safetensors' hub/log; }

HF_HOME=$(windows_path "$PWD/ours")
export HF_HOME
expect 0 . pull org/model
cmp hub/org/model/model.safetensors "$(HF_HUB_OFFLINE=1 theirs ours model.safetensors)"

theirs theirs config.json >/dev/null
weights=$(theirs theirs model.safetensors)
[ ! -L "$weights" ] || fail "huggingface_hub has made a link"
[ -z "$(ls theirs/hub/models--org--model/blobs)" ] || fail "huggingface_hub has kept blobs"
HF_HOME=$(windows_path "$PWD/theirs")
before=$(weights_fetches)
expect 0 . generate org/model --prompt 1 --tokens 1
expect 0 . pull org/model
[ "$(weights_fetches)" -eq "$before" ] || fail "the weights were fetched again"

#!/bin/sh
# HTTPS trusts a certificate from a named file, but not one of another authority or host. On a real Windows, it also
# refuses one that the system does not know. Wine skips that check.
#
#   https.sh ZIP
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh
unset HF_HUB_CACHE HUGGINGFACE_HUB_CACHE HF_TOKEN SSL_CERT_FILE SSL_CERT_DIR REQUESTS_CA_BUNDLE CURL_CA_BUNDLE

job_write job 1
mkdir -p hub/org
params job.json hub/org/model >/dev/null
certify() { MSYS_NO_PATHCONV=1 openssl req -x509 -newkey rsa:2048 -nodes -days 2 "$@" 2>/dev/null; }
certify -subj /CN=stranger -keyout stranger.key -out stranger.pem
certify -subj /CN=authority -keyout authority.key -out authority.pem
certify -subj /CN=localhost -keyout hub.key -out hub.pem -CA authority.pem -CAkey authority.key \
    -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE
python3 "$sources/tests/cli/hub_server.py" hub hub.pem hub.key >port.txt 2>hub.log &
server=$!
trap 'kill $server; rm -rf "$folder"' EXIT
first_line_wait $server port.txt
port=$(tr -d '\r' <port.txt)

export HF_HOME=cache HF_ENDPOINT="https://localhost:$port"
[ -n "$wine" ] || expect 6 certificate pull org/model
export SSL_CERT_FILE=stranger.pem
expect 6 certificate pull org/model
cp authority.pem autorité.pem
SSL_CERT_FILE=autorité.pem
(HF_ENDPOINT=https://127.0.0.1:$port && expect 6 certificate pull org/model)
expect 0 . pull org/model
cmp hub/org/model/model.safetensors cache/hub/models--org--model/snapshots/*/model.safetensors

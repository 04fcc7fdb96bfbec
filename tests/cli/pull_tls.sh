#!/bin/sh
# A hub whose certificate only the user trusts, as behind a company's proxy: pull_tls.sh GRADMILL
set -eu
command -v openssl >/dev/null || exit 77
. tests/cli/hub_lib.sh
unset SSL_CERT_FILE SSL_CERT_DIR REQUESTS_CA_BUNDLE CURL_CA_BUNDLE
model mirror/tiny
openssl req -x509 -newkey ed25519 -nodes -subj /CN=hub -addext subjectAltName=IP:127.0.0.1 \
    -keyout key.pem -out hub.pem 2>/dev/null
mkfifo secure
python3 "$sources/tests/cli/hub_server.py" hub hub.pem key.pem >secure &
server="$server $!"
read -r port <secure
export HF_ENDPOINT="https://127.0.0.1:$port"

expect 6 'name its file in SSL_CERT_FILE, REQUESTS_CA_BUNDLE or CURL_CA_BUNDLE' pull mirror/tiny
with CURL_CA_BUNDLE=missing.pem expect 6 'those in CURL_CA_BUNDLE' pull mirror/tiny
for variable in SSL_CERT_FILE REQUESTS_CA_BUNDLE CURL_CA_BUNDLE; do
    rm -rf home
    with $variable=hub.pem expect 0 mirror--tiny pull mirror/tiny
done

#!/bin/sh
# Checks that Go's own transparency log library accepts our log's signature, tiles and proofs.
#
#   foreign.sh LOG_SAMPLE
set -eu
library=/usr/share/gocode
if [ ! -d $library/src/golang.org/x/mod/sumdb/tlog ] || ! command -v go >/dev/null; then
    echo "foreign: skipped, golang-go or golang-golang-x-mod-dev is missing"
    exit 77
fi
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
GO111MODULE=off GOPATH=$library GOCACHE=$folder/cache GOFLAGS='' \
    go build -o "$folder/reader" tests/foundations/tlog/foreign.go

# The old sizes include powers of two, whose consistency proofs are shorter.
"$1" write "$folder/log" 8 1
for old in 1 100 256 512 700 1024 1025; do
    "$1" prove "$folder/log" $old >"$folder/proofs"
    "$folder/reader" "$folder/log/public" <"$folder/proofs"
done
printf 'x' | dd of="$folder/log/public/tile/0/001" bs=1 seek=7000 conv=notrunc 2>/dev/null
if "$folder/reader" "$folder/log/public" <"$folder/proofs" 2>"$folder/said"; then
    echo "a changed tile was not seen"
    exit 1
fi
cat "$folder/said"

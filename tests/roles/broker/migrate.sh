#!/bin/sh
# Runs a test program on the stored brokers, which it unpacks first: migrate.sh PROGRAM
set -eu
here=$(CDPATH='' cd -- "$(dirname "$0")" && pwd)
samples=$(mktemp -d)
trap 'rm -rf "$samples"' EXIT
for sample in "$here"/../../stored/store*.tar.xz; do
    name=$(basename "$sample" .tar.xz)
    mkdir "$samples/$name"
    tar -xJf "$sample" -C "$samples/$name" --no-same-owner broker keys
done
# The tests run one at a time, because they share the samples' blobs.
CRITERION_JOBS=1 GM_SAMPLES=$samples "$1"

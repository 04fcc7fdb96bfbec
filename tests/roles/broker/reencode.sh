#!/bin/sh
# Checks that the records of every archived broker database still encode to the bytes whose hashes
# are in reencode.txt: reencode.sh REENCODE
set -eu
here=$(CDPATH='' cd -- "$(dirname "$0")" && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
for sample in "$here"/../../stored/store*.tar.xz; do
    name=$(basename "$sample" .tar.xz)
    mkdir "$dir/$name"
    tar -xJf "$sample" -C "$dir/$name"
    records=$("$1" "$dir/$name/broker/state.db")
    echo "$name $records" >>"$dir/found.txt"
done
LC_ALL=C sort "$dir/found.txt" | diff "$here/reencode.txt" -

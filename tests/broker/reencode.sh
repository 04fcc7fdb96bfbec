#!/bin/sh
# The records of every stored broker encode to the bytes that reencode.txt pins: reencode.sh REENCODE
set -eu
here=$(CDPATH='' cd -- "$(dirname "$0")" && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
for sample in "$here"/../stored/store*.tar.xz; do
    name=$(basename "$sample" .tar.xz)
    mkdir "$dir/$name"
    tar -xJf "$sample" -C "$dir/$name"
    records=$("$1" "$dir/$name/broker/state.db")
    echo "$name $records" >>"$dir/found.txt"
done
LC_ALL=C sort "$dir/found.txt" | diff "$here/reencode.txt" -

#!/bin/sh
# Checks that examples/ledger.py, which shares no code with gradmill, finds the same days in a
# transparency log.
#
#   ledger_py.sh GRADMILL LOG_SAMPLE
set -eu
python=/usr/bin/python3
"$python" -c 'import cbor2' 2>/dev/null || { echo "ledger_py: skipped, python3-cbor2 is missing"; exit 77; }
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

for days in 1 9; do
    "$2" write "$folder/log" $days 5
    "$1" log verify "$folder/log/public" | grep '^20' >"$folder/ours"
    "$python" examples/ledger.py "$folder/log/public" >"$folder/theirs"
    diff "$folder/ours" "$folder/theirs"
    [ "$(wc -l <"$folder/ours")" -eq $days ]
done
printf 'x' | dd of="$folder/log/public/tile/entries/002" bs=1 seek=4000 conv=notrunc 2>/dev/null
if "$python" examples/ledger.py "$folder/log/public" 2>"$folder/said"; then
    echo "ledger.py took a changed log for the one that was signed"
    exit 1
fi
grep -q 'not the leaves' "$folder/said"

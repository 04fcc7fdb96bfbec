#!/bin/sh
# Checks that the static library of a pure state machine calls only the external symbols in
# pure.txt, so that it cannot use a clock, files, threads or randomness unnoticed.
#
#   pure.sh PURE... --impure OTHER     each PURE must pass; OTHER must fail, to test the check
set -eu
here=$(CDPATH='' cd -- "$(dirname "$0")" && pwd)
allowed=$(sed '/^#/d; s/[[:space:]].*//' "$here/pure.txt" | paste -sd '|' -)

# Prints each symbol that the archive uses but neither defines nor may call. Hardened builds turn
# strcpy into __strcpy_chk, for example.
strangers() {
    {
        nm --defined-only "$1" 2>/dev/null | awk 'NF == 3 { print "=", $3 }'
        nm -u "$1" 2>/dev/null | awk '$1 == "U" { print "?", $2 }'
    } | awk '$1 == "=" { own[$2] = 1 } $1 == "?" { asked[$2] = 1 }
             END { for (name in asked) if (!(name in own)) print name }' |
        sed 's/^__\(.*\)_chk$/\1/' | grep -vxE "$allowed" | sort -u || true
}

faults=0
while [ "$1" != --impure ]; do
    [ -s "$1" ] || { echo "$1: there is no such archive"; exit 1; }
    for name in $(strangers "$1"); do
        echo "$(basename "$1") calls $name, which is not in tests/tree/pure.txt"
        faults=1
    done
    shift
done
[ -n "$(strangers "$2")" ] || { echo "$(basename "$2") was taken for a pure one"; faults=1; }
exit $faults

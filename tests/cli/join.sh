#!/bin/sh
# Tests the parsing of --join lines, which name a broker, and bash completion: join.sh GRADMILL
set -eu
. tests/cli/lib.sh

key=$(printf '%064d' 7)
expect 2 'is not of the form' worker --join 'broker of mine'
expect 2 'is not of the form' worker --join "broker $key"
expect 2 'is not of the form' worker --join "broker ${key}7 at tcp://host:7700"
expect 2 'is a wildcard address' worker --join "broker $key at tcp://0.0.0.0:7700 (blobs at port 7701)"
expect 2 'omit --broker' worker --join "broker $key at tcp://host:7700" --broker tcp://host:7700
[ ! -e gradmill-worker ] || fail "a wrong line made a folder"

command -v bash >/dev/null || exit 0
# completes WORD...: prints what bash offers to complete the last word.
cat >complete.sh <<'END'
. "$1"
shift
COMP_WORDS=("$@")
COMP_CWORD=$(($# - 1))
_gradmill
printf '%s\n' "${COMPREPLY[@]}"
END
completes() { bash complete.sh "$sources/packaging/completion" "$gradmill" "$@"; }
[ "$(completes pau)" = pause ] || fail "pau is completed as $(completes pau)"
[ "$(completes worker --exit)" = --exit-when-idle ] || fail "--exit is completed as $(completes worker --exit)"
for verb in $("$gradmill" --help | sed -n 's/^  \([a-z]*\)  *[a-z].*/\1/p'); do
    completes "$verb" | grep -qx "$verb" || fail "$verb is not completed"
done

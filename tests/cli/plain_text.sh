#!/bin/sh
# No command may pass a broker's control characters on to the terminal: plain_text.sh GRADMILL
# HOSTILE_BROKER
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh
export LC_ALL=C

expect 0 . key new broker.key
mkfifo hold told
"$2" broker.key entry.cose <hold >told &
exec 9>hold # the broker ends with this script
read -r port <told
export GRADMILL_BROKER="tcp://127.0.0.1:$port" GRADMILL_BROKER_KEY=broker.key.pub

job=00000000000000000000000000000000
controls=$(printf '[\001-\011\013-\037\177]\\|\302\233\\|\342\200\256')
shown=$(printf '<?\\[2J??????*\303\251>')

# plain CODE COUNT ARGUMENT...: checks that the command exits with CODE and shows the broker's text
# COUNT times, each on one line and without control characters.
plain() {
    code=$1
    count=$2
    shift 2
    expect "$code" "$shown" "$@"
    ! grep -q "$controls" said.txt || fail "$*: prints a control character: $(od -c said.txt)"
    [ "$(grep -o "$shown" said.txt | wc -l)" -eq "$count" ] || fail "$*: $(cat said.txt)"
}

# exact ARGUMENT...: checks that --json keeps the broker's text intact, with its control characters
# escaped.
exact() {
    expect 0 'u001[bB]\[2J.*u009[bB]\\u202[eE]' "$@" --json
    ! grep -q "$(printf '\033\\|\302\233\\|\342\200\256')" said.txt || fail "$* --json: $(od -c said.txt)"
}

plain 0 3 status --key broker.key
plain 6 4 status $job --wait --key broker.key
plain 0 1 offers --key broker.key
plain 0 7 account --key broker.key
plain 0 2 account --csv --key broker.key
plain 0 1 verify $job --key broker.key
plain 0 1 verify entry.cose
plain 7 1 cancel $job --key broker.key
plain 7 1 budget $job 1 --key broker.key
plain 7 1 credit broker.key.pub 1 --key broker.key
plain 7 1 debit broker.key.pub 1 --key broker.key
plain 7 1 bond 1 --key broker.key
plain 0 3 terms --key broker.key
plain 7 1 fetch $job --out fetched --key broker.key
expect 0 '^<?\[2J$' explain $job --key broker.key # an explanation has several lines
! grep -q "$controls" said.txt || fail "explain: $(od -c said.txt)"

exact status --key broker.key
exact offers --key broker.key
exact account --key broker.key
exact explain $job --key broker.key
exec 9>&-
wait $!

#!/bin/sh
# docs/internals/format-audit.md suffices: a checker made from it alone, in Python, finds in fraud proofs what
# gradmill verify finds, and draws what Gradmill draws.
#
#   foreign.sh GRADMILL
set -eu
python=/usr/bin/python3
export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=tests/foundations/trust/foreign
"$python" -c 'import cbor2, cryptography' 2>/dev/null || {
    echo "foreign: skipped, python3-cbor2 or python3-cryptography is missing"
    exit 77
}
fail() {
    echo "FAILED: foreign: $*" >&2
    exit 1
}
for proof in tests/golden/fraud_tile.proof tests/golden/fraud_stage.proof; do
    theirs=$("$python" tests/verification/proof/foreign/fraud.py proof "$proof")
    ours=$("$1" verify "$proof" --json |
        sed -n 's/.*"expected_bits":"\([^"]*\)".*"found_bits":"\([^"]*\)".*/\1 \2/p')
    [ "$theirs" = "$ours" ] || fail "$proof: they say $theirs, we say $ours"
done
"$python" tests/verification/proof/foreign/fraud.py draw | cmp - tests/golden/audit_draw.txt ||
    fail "tests/golden/audit_draw.txt is not what fraud.py draws"
trail=tests/golden/audit_trail.txt
"$python" tests/verification/proof/foreign/trail.py $trail | cmp - $trail || fail "$trail is not what trail.py draws"
outputs=tests/golden/audit_outputs.txt
"$python" tests/verification/proof/foreign/trail.py $outputs outputs | cmp - $outputs ||
    fail "$outputs is not what trail.py draws"

#!/bin/sh
# docs/internals/format-attest.md suffices: readers and writers made from it alone, in Python with Debian's
# cbor2, cryptography and b3sum, understand what Gradmill writes, and Gradmill what they write.
#
#   foreign.sh TRUST_FOREIGN GRADMILL
set -eu
writer=$1
gradmill=$2
python=/usr/bin/python3
export PYTHONDONTWRITEBYTECODE=1

for need in "$python" b3sum; do
    command -v "$need" >/dev/null || { echo "foreign: skipped, there is no $need"; exit 77; }
done
"$python" -c 'import cbor2, cryptography' 2>/dev/null || {
    echo "foreign: skipped, python3-cbor2 or python3-cryptography is missing"
    exit 77
}
fail() {
    echo "FAILED: foreign: $*" >&2
    exit 1
}
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

# What we froze is what the other program makes.
"$python" tests/foundations/trust/foreign/golden.py | cmp - tests/golden/attest.txt ||
    fail "tests/golden/attest.txt is not what golden.py makes"

for seed in 1 2 3; do
    mkdir "$folder/ours$seed" "$folder/theirs$seed"
    "$writer" write "$folder/ours$seed" $seed
    "$python" tests/foundations/trust/foreign/check.py written "$folder/ours$seed"

    "$python" tests/foundations/trust/foreign/check.py write "$folder/theirs$seed" $seed
    "$writer" open "$folder/theirs$seed"
    for token in "$folder/theirs$seed"/*.cose; do
        kind=$(basename "$token" .cose)
        signer=$(cat "${token%.cose}.signer")
        "$gradmill" verify "$token" --key "$signer" >"$folder/said.txt" ||
            fail "their $kind is refused"
        grep -q "^$kind: valid, trusted" "$folder/said.txt" || fail "their $kind is not trusted"
    done
done
# And it would be seen: one byte of theirs changed is refused.
printf '\377' | dd of="$folder/theirs1/opening.data" bs=1 seek=700 conv=notrunc 2>/dev/null
! "$writer" open "$folder/theirs1" 2>/dev/null || fail "a changed opening passes"
echo "foreign: both ways"

#!/bin/sh
# The README shows what `./run demo` prints. The arguments are read from `run`, and the lines from the README.
#
#   readme_demo.sh GRADMILL
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh

# shellcheck disable=SC2016 # The dollar signs are text.
arguments=$(sed -n 's/^ *exec "$gradmill" \(demo .*\) "$@"$/\1/p' "$sources/run")
[ -n "$arguments" ] || fail "run starts the demo in a way that this test does not know"
awk '/^```/ { if (inside) exit; inside = announced; next }
     /This is its output/ { announced = 1 }
     inside && NF' "$sources/README.md" >shown.txt
for start in step market alone 'The same weights'; do
    grep -q "^$start" shown.txt || fail "the README's output has no line that begins with \"$start\""
done

# shellcheck disable=SC2086 # These are several words.
"$gradmill" $arguments >printed.txt 2>&1 || fail "the demo ended with $?: $(cat printed.txt)"

# The demo trains on this machine's licence texts, and the numbers in the README come from Debian
# 12's.
debian_12=1021017e9362672c7676616e3b55cd7d4c5b85c7d2c966be8934486bc902fcd4
texts=$(LC_ALL=C sh -c 'cat /usr/share/common-licenses/*' | sha256sum)
if [ "${texts%% *}" != $debian_12 ]; then
    echo "The licence texts are not Debian 12's, so hashes and losses are not compared."
    sed -i 's/[0-9a-f]\{64\}/HASH/; s/[0-9][0-9]*\.[0-9][0-9]*/LOSS/g' shown.txt printed.txt
fi

# The README may leave lines out, but the demo must print all that it shows, in the same order.
missing=$(awk 'NR == FNR { shown[++count] = $0; next }
               found < count && $0 == shown[found + 1] { found++ }
               END { print shown[found + 1] }' shown.txt printed.txt)
[ -z "$missing" ] || fail "the README shows \"$missing\", but the demo prints: $(cat printed.txt)"
echo "ok: gradmill $arguments prints the README's lines"

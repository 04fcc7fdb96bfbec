#!/bin/sh
# Installs the library, moves its prefix, and builds examples/library outside the tree: the worker
# example with pkg-config, and the buyer example with find_package. The worker then computes the
# buyer's job at a real broker.
#
#   examples.sh PROGRAM CMAKE BUILD-FOLDER CC LIBRARY
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$1"
cmake=$2
export CC="$4" CFLAGS="-Wall -Wextra -Wpedantic -Werror"

"$cmake" --install "$3" --component library --prefix "$dir/installed" >/dev/null || fail "nothing was installed"
mv "$dir/installed" "$dir/prefix"
cp -R examples/library "$dir/source"
for example in "$dir"/source/*.c; do
    [ "$(wc -l <"$example")" -lt 60 ] || fail "$example is too long for an example"
done

PKG_CONFIG_PATH=$(dirname "$(find "$dir/prefix" -name gradmill.pc)")
export PKG_CONFIG_PATH
[ "gradmill $(pkg-config --modversion gradmill)" = "$("$gradmill" --version)" ] || fail "gradmill.pc has another version"
flags="$CFLAGS $(pkg-config --cflags --libs gradmill) -Wl,-rpath,$(pkg-config --variable libdir gradmill)"
# shellcheck disable=SC2086 # options
"$CC" -std=c99 "$dir/source/worker.c" -o "$dir/embedded" $flags || fail "the worker does not build as C99"
# shellcheck disable=SC2086
c++ -std=c++11 -x c++ "$dir/source/submit.c" -o "$dir/submit++" $flags || fail "submit does not build as C++"
{
    "$cmake" -S "$dir/source" -B "$dir/build" -DCMAKE_PREFIX_PATH="$dir/prefix" &&
        "$cmake" --build "$dir/build" --target submit
} >"$dir/cmake.log" 2>&1 || fail "submit does not build with find_package"

job_write job 4 2 0
train_alone job
# shellcheck disable=SC2119 # no options
broker_start
line="broker $(key_hex broker) at $address"
"$dir/embedded" "$line" "key=$dir/house.key" "dir=$dir/house" threads=1 >"$dir/worker.log" 2>&1 &
echo $! >"$dir/worker.pid"
export GRADMILL_KEY="$dir/requester.key"
timeout 200 "$dir/build/submit" "$line" "$dir/job.json" "$dir/fetched" >"$dir/submit.log" 2>&1 || fail "submit failed"
[ "$(grep -c '^step [1-4] of 4: loss [0-9]' "$dir/submit.log")" = 4 ] || fail "not every step was reported once"
grep -qx "params $alone" "$dir/submit.log" || fail "the weights are not those of the job alone"
finish TERM worker
[ "$code" = 0 ] || fail "the worker ended with $code"
grep -q '^[1-9][0-9]* tasks accepted' "$dir/worker.log" || fail "the worker reported no task"

! "$dir/submit++" "$line" "$dir/absent.json" "$dir/never" 2>"$dir/error.log" || fail "a missing job file was accepted"
grep -q 'absent.json' "$dir/error.log" || fail "the error does not name the file"

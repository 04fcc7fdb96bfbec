#!/bin/sh
# Tests `./run check` on a toy project with four tests: its report, its parts, and what a continued
# run keeps. Then checks that each test of the real build belongs to exactly one part.
#
#   check.sh BUILD
set -eu
build=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset GM_SKIPS
export GM_CHECK_CACHE="$work/cache" GM_TRIALS=few # --all must not inherit fewer trials
mkdir -p "$work/tree/docs" "$work/tree/tests" "$work/tree/src"
cp -R run scripts "$work/tree/"
cp tests/timed.sh "$work/tree/tests/"
cd "$work/tree"
echo '#!/bin/sh' >scripts/install-deps
echo one | tee README.md docs/guide.md >src/source.c
cat >CMakeLists.txt <<END
cmake_minimum_required(VERSION 4.4)
project(small NONE)
enable_testing()
file(MAKE_DIRECTORY \${CMAKE_BINARY_DIR}/cpu-times)
function(small_test name)
  add_test(\${name} sh "$PWD/tests/timed.sh" cpu-times/\${name}
           sh -c "echo \${name}\$GM_TRIALS >>'$work/ran' && test ! -e '$work/\${name}.fails'")
  set_tests_properties(\${name} PROPERTIES LABELS "\${ARGN}")
endfunction()
small_test(kernel devices)
small_test(broker market)
small_test(guide market docs/guide.md)
small_test(links market docs)
END

fail() {
    cat "$work/said"
    echo "FAILED: $*"
    exit 1
}

said() { grep -q -e "$1" "$work/said" || fail "it did not say \"$1\""; }

expect() { # CODE "TESTS THAT RUN" PART...
    wanted="$1 $2" code=0
    shift 2
    : >"$work/ran"
    ./run check --all "$@" >"$work/said" 2>&1 || code=$?
    found="$code $(sort "$work/ran" | paste -sd ' ' -)"
    [ "$found" = "$wanted" ] || fail "--all $*: the exit code and the tests are \"$found\", expected \"$wanted\""
}

expect 2 "" gpus
said 'its parts are: devices market'
expect 0 kernel devices
said '[0-9] s  *[0-9.]* s of CPU  kernel (build)'
said '[0-9] s  devices: building'
said '[0-9] s  devices: testing'
[ "$(tail -n 1 "$work/said")" = "1 passed, 0 failed, 0 skipped" ] || fail "the count is not the last line"
expect 1 "" peers
said 'FAILED: peers: there is no test'

: >"$work/broker.fails"
expect 1 "broker guide kernel links" devices market
mkdir gradmill-demo
touch out.txt gradmill-demo/job.json src/source.c~ src/.source.c.swp
expect 1 broker devices market
said '^3 passed, 1 failed'
echo two >README.md
expect 1 "broker links" market
echo two >docs/guide.md
expect 1 "broker guide links" devices market
echo two >src/source.c
expect 1 "broker guide links" market
said 'beginning anew, because src/source.c'
echo one >tests/recorded.npy
expect 1 "broker guide links" market
rm "$work/broker.fails"
expect 0 broker market
said 'failed earlier on the same sources: broker'
expect 0 "broker guide links" market

# The report shows the compiler cache's hit rate, from the statistics log written during the build.
cat >>CMakeLists.txt <<'END'
file(WRITE $ENV{CCACHE_STATSLOG} "# a.c\ndirect_cache_hit\n# b.c\ncache_miss\ndirect_cache_miss\nkernel_hit\n")
END
expect 0 kernel devices
said ' 50 %  hits: 1 of 2 C and C++ files'
said '100 %  hits: 1 of 1 kernel files'

! ./run check "--all market" >"$work/said" 2>&1 || fail "two words in one argument were taken"
said 'check takes'

# A test that rewrites a tracked file fails CI, also if the file had been edited before.
echo "add_test(writer sh -c \"echo more >>'$PWD/src/source.c'\")" >>CMakeLists.txt
git init -q .
git add src
echo edited >>src/source.c
! ./run check --landing >"$work/said" 2>&1 || fail "a rewritten file was not noticed"
said 'FAILED: src/source.c was rewritten'

# List the tests from a separate folder, because ctest writes its log beside the first file that it
# reads, and the build's own log is in use.
echo "subdirs(\"$build\")" >"$work/CTestTestfile.cmake"
names() { ctest --test-dir "$work" -N "$@" | sed -n 's/^ *Test *#[0-9]*: //p'; }
names | sort >"$work/all"
[ -s "$work/all" ] || fail "$build has no tests"
sed -n 's/^parts="\(.*\)"/\1/p' scripts/check.sh | tr ' ' '\n' | while read -r part; do
    names -L "^$part\$"
done | sort | diff "$work/all" - >"$work/said" || fail "these tests are in no part, or in several"

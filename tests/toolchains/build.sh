#!/bin/sh
# A copy of the sources builds with another toolchain, without a warning, and computes the same bits.
#
#   build.sh TOOLCHAIN GRADMILL      GRADMILL is this machine's own build. The copy stays in build-toolchains/.
set -eu
toolchain=$1 reference=$2
# shellcheck source=tests/toolchains/toolchains.sh
. tests/toolchains/toolchains.sh

fail() {
    echo "FAILED: $toolchain: $*"
    exit 1
}

# A user's build does not fail on warnings, so search its log for them.
warnings_refuse() { ! grep -A 6 'warning[:# ]' build/build.log || fail "the build has warnings"; }

version_expect() { # PATTERN
    grep -q "CMAKE_C_COMPILER_VERSION \"$1" build/CMakeFiles/*/CMakeCCompiler.cmake || fail "another compiler was used"
}

older_check() {
    grep -q "^GM_NVCC.*12" build/CMakeCache.txt || fail "the build has not taken nvcc 12"
    cmake --build build --target cuda_ptx_cases >/dev/null
    GM_PTX_ARCHITECTURES=75 ctest --test-dir build -R '^cuda_ptx$' -V | tee ptx.log
    grep -q 'sm_75: .* kernels ran' ptx.log || fail "nvcc 12's PTX has not run"
    grep -q 'cuda_ptx .* Passed' ptx.log || fail "nvcc 12's PTX is wrong"

    python3 -m venv build-venv # pip finds the fetched compiler without PATH, and brings its own CMake.
    PATH=${PATH#*:} SKBUILD_BUILD_DIR=build-pip build-venv/bin/pip install -q .
    (cd / && "$OLDPWD/build-venv/bin/python" -c 'import gradmill, sys; assert sys.version[:4] == "3.10" and gradmill.devices()')
    LD_LIBRARY_PATH=build/tests/backends/cuda/fake/lib build-venv/bin/gradmill devices --no-test | grep '^cuda:0' ||
        fail "pip has built no CUDA kernels"

    # The portable build's kernels must be for the remote host's GPU, not for this machine's.
    XDG_CACHE_HOME=$PWD/cache ./run portable 89 550 | tee portable.log
    grep -q 'CUDA kernels: sm_89 .*driver 525' portable.log || fail "the portable build is not for that host"
    ! grep 'needs glibc' portable.log || fail "the portable build needs a newer system"
    "$(echo cache/gradmill/portable/*/bin/gradmill)" selftest --quick >/dev/null || fail "the portable build computes wrongly"

    env -u GM_SKIPS ./run check
    warnings_refuse
}

toolchain_use "$toolchain"
rm -rf "$home/tree"
mkdir "$home/tree"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$home/tree"
cd "$home/tree"
export GIT_CEILING_DIRECTORIES="$home" CCACHE_BASEDIR="$PWD"

./run build
warnings_refuse
gradmill=$PWD/build/src/cli/gradmill device=cpu
case $toolchain in
    older)
        version_expect 16
        ! readelf -d "$gradmill" | grep -F build-toolchain/ || fail "the program looks for libraries in the clone"
        PATH=$PWD/build-toolchain/bin:$PATH
        ;;
    ubuntu) readelf -W --dyn-syms "$gradmill" | grep -q __memcpy_chk || fail "the program is not fortified" ;;
    clang) version_expect 22 ;;
    newest)
        version_expect "$("$home/env/bin/gcc" -dumpfullversion)"
        "$gradmill" devices --no-test | grep 'Portable Computing Language 7' || fail "PoCL 7 is not found"
        device=opencl:0
        ;;
esac

"$gradmill" selftest
cmake -B build -DGM_TESTS=ON >/dev/null
cmake --build build --target test_model_released test_trust_blake3
for test in test_model_released test_trust_blake3 cli_version_2 cli_stored; do
    ctest --test-dir build -R "^$test\$" --no-tests=error --output-on-failure
done
sh tests/toolchains/pool.sh "$gradmill" "$reference" $device
[ "$toolchain" != older ] || older_check

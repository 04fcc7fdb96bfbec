# shellcheck shell=sh
# Which suites each form of `./run check` runs. docs/internals/development.md explains the labels and the parts.

# shellcheck source=scripts/suite.sh
. scripts/suite.sh

parts="devices market peers sanitizers toolchains windows release"
asan=-DGM_SANITIZE=address,undefined
tsan=-DGM_SANITIZE=thread
asan_ahead=
tsan_ahead=
windows="--toolchain cmake/windows/toolchain.cmake -DGM_TESTS=ON -DGM_WERROR=ON"
windows_ahead=

# Sets up the caches of the compilers and PoCL outside the clone, so that a fresh clone with a small
# change compiles little.
caches_use() {
    export GM_CHECK_CACHE="${GM_CHECK_CACHE:-${XDG_CACHE_HOME:-${HOME:-$PWD/build}/.cache}/gradmill-check}"
    mkdir -p "$GM_CHECK_CACHE" || { GM_CHECK_CACHE=build/cache && echo "so the cache is in $GM_CHECK_CACHE"; }
    GM_CHECK_CACHE=$(realpath -m "$GM_CHECK_CACHE")
    mkdir -p build
    export CCACHE_STATSLOG="$PWD/build/cache.log" # cmake/compile-cached.sh writes to it too
    : >"$CCACHE_STATSLOG"
    command -v ccache >/dev/null 2>&1 || return 0
    export CMAKE_C_COMPILER_LAUNCHER=ccache CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_DIR="$GM_CHECK_CACHE/ccache"
    # In ccache's depend mode, a cache miss costs no extra run of the preprocessor.
    export CCACHE_BASEDIR="$PWD" CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
}

caches_report() {
    say "the cache in $GM_CHECK_CACHE"
    command -v ccache >/dev/null 2>&1 || echo "ccache is not installed"
    awk 'function tell(what, hits, misses) {
            if (hits + misses > 0) printf "%7d %%  hits: %d of %d %s\n", 100 * hits / (hits + misses), hits, hits + misses, what
        }
        { n[$0]++ }
        END {
            tell("C and C++ files", n["direct_cache_hit"] + n["preprocessed_cache_hit"], n["cache_miss"])
            tell("kernel files", n["kernel_hit"], n["kernel_miss"])
        }' "$CCACHE_STATSLOG"
}

prepare() { # OPTIONS-OF-INSTALL-DEPS
    stage installing scripts/install-deps "$@"
    caches_use
    gpus_here=$(scripts/cuda-here 2>/dev/null | sed -n 's/.*ARCHITECTURES=/;/p')
    # The tests compile only for Hopper (sm_90), which has every kernel, and for this machine's
    # GPUs. `./run dist` compiles for all architectures.
    one_gpu="-DGM_CUDA=ON -UGM_NVCC -UGM_CUDA_PTX -DGM_CUDA_ARCHITECTURES=90$gpus_here"
}

# Randomized tests take fewer seeds, and only the tests labelled "opencl" see OpenCL's drivers, which compile for minutes.
trials_shorten() {
    export GM_TRIALS=few OCL_ICD_VENDORS=/dev/null
}

check_ordinary() { # NAME CHOICE [CMAKE OPTIONS]
    ordinary_name=$1 ordinary_choice=$2
    shift 2
    # shellcheck disable=SC2086 # options
    suite "$ordinary_name" build all "$ordinary_choice" -DGM_TESTS=ON -DGM_BENCH=ON -DGM_WERROR=ON $one_gpu "$@"
}

# Warnings are not errors in sanitizer builds, since the instrumentation makes gcc warn about
# impossible cases.
check_sanitized() { # TARGET CHOICE TRIALS
    # Use only PoCL by default, since sanitizers abort a program that opens Intel's OpenCL driver.
    ctest_launcher="env GM_TRIALS=$3 OCL_ICD_VENDORS=${OCL_ICD_VENDORS:-pocl.icd}"
    # The sanitizers of gcc 12 and clang 14 abort if the kernel randomizes 32 bits of addresses, so
    # turn ASLR off. Some containers forbid that, but most of those do not need it.
    if setarch "$(uname -m)" -R true 2>/dev/null; then
        ctest_launcher="$ctest_launcher setarch $(uname -m) -R"
    fi
    [ -z "$tsan_ahead" ] || stage "thread sanitizer: finishing the early build" wait "$tsan_ahead"
    suite "thread sanitizer" build-tsan "$1" "$2" $tsan
    [ -z "$asan_ahead" ] || stage "address sanitizer: finishing the early build" wait "$asan_ahead"
    suite "address sanitizer" build-asan "$1" "$2" $asan
}

# Builds in the background with the CPU time that tests leave idle. It uses SCHED_IDLE, since
# workers run at idle priority and even the lowest nice level would starve them. Errors are ignored,
# because the suite builds again and reports them.
build_ahead() { # FOLDER TARGET CMAKE-OPTIONS
    # shellcheck disable=SC2086 # options
    { chrt --idle 0 cmake -S . -B "$1" -G Ninja $3 && chrt --idle 0 cmake --build "$1" --target "$2" -j "$(nproc)"; } \
        >/dev/null 2>&1 || true
}

# Runs the Windows tests under Wine, which needs x86-64. The Windows build reuses the CUDA kernels
# of the Linux build, and is tested against that build's program.
check_windows() { # TARGET CHOICE
    [ "$(uname -m)" = x86_64 ] || { note "Windows is tested only on x86-64" && return; }
    ctest_launcher=
    [ -z "$windows_ahead" ] || stage "windows: finishing the early build" wait "$windows_ahead"
    # shellcheck disable=SC2086 # options
    suite windows build-windows "$1" "$2" $windows $one_gpu -DGM_CUDA_FATBIN="$PWD/build/src/backends/cuda/kernels.fatbin"
}

# Tests a Windows release zip. These tests need only the zip, a shell, CMake, OpenSSL and Python.
check_zip() { # ZIP
    sh tests/windows/alone.sh "$1"
    sh tests/windows/https.sh "$1"
    sh tests/windows/readme.sh "$1"
}

check_fuzz() { # SECONDS
    suite "fuzzing" build-fuzz fuzz "" -DGM_FUZZ=ON -DCMAKE_C_COMPILER=clang-22 -DGM_FUZZ_SECONDS="$1"
}

check_quick() {
    prepare --tests --gpu
    logs_begin
    trials_shorten
    export CUDA_VISIBLE_DEVICES= # these tests are for the CPU
    # The program in build/ is the one that the user goes on with, so it keeps the kernels for this machine's GPUs.
    # shellcheck disable=SC2046 # options
    suite "quick tests" build quick "-LE ^(all|long|lint|ci|ci_once)$" -DGM_TESTS=ON -DGM_BENCH=OFF -DGM_WERROR=OFF \
        -U GM_CUDA_PTX $(scripts/cuda-here)
}

tracked_sums() { git ls-files -z 2>/dev/null | xargs -0 -r cksum 2>/dev/null || true; }

# Runs the checks that CI (.ci/run) requires before a change is merged.
check_landing() {
    prepare --ci
    logs_begin
    tracked_sums >"$logs/tracked"
    export GM_SKIPS=fail
    trials_shorten
    build_ahead build-tsan landing $tsan &
    tsan_ahead=$!
    build_ahead build-asan landing $asan &
    asan_ahead=$!
    build_ahead build-windows landing "$windows -DGM_CUDA=OFF" &
    windows_ahead=$!
    # PTX is built only if this machine has a GPU that may need it, since it makes nvcc compile all
    # kernels a second time.
    check_ordinary "tests" "-LE ^(all|long)$" "-DGM_CUDA_PTX=${gpus_here:+ON}"
    # Use the fewest trials, since a sanitizer needs each code path only once and the ordinary build
    # has run the others.
    check_sanitized landing "-LE ^(all|long|lint)$" least
    check_windows landing "-LE ^all$"
    for file in $(tracked_sums | files_changed "$logs/tracked"); do
        suite_fail "$file was rewritten during the check"
    done
}

check_archive() {
    # Remove older archives, so that the tests see the one from this build. It reuses the ordinary
    # build's CUDA kernels, which take nvcc minutes.
    rm -rf build-dist/dist
    # shellcheck disable=SC2086
    suite "release archive" build-dist dist "" -DGM_TESTS=OFF -DGM_PORTABLE=ON -DGM_WERROR=ON $one_gpu \
        -DGM_CUDA_FATBIN="$PWD/build/src/backends/cuda/kernels.fatbin"
}

check_part() { # PART
    ctest_launcher=
    if [ "$1" = sanitizers ]; then
        # The end-to-end tests run longer here than in CI, so their timeout is raised to just below
        # ctest's 900 seconds.
        export GM_E2E_PATIENCE_S=870
        check_sanitized all "-LE ^(long|lint)$" few
        unset GM_E2E_PATIENCE_S
        check_fuzz 10
        return
    fi
    if [ "$1" = windows ]; then
        # shellcheck disable=SC2086 # options
        stage "windows: building for Linux" build build gradmill $one_gpu || { suite_fail "the build in build" && return; }
        check_windows all ""
        return
    fi
    check_ordinary "$1" "-L ^$1$ -LE ^long$"
    [ "$1" != release ] || check_archive
}

usage_fail() { # WHAT
    echo "run: $1" >&2
    exit 2
}

check_all() { # [PART...]
    for part in "$@"; do
        echo "$parts" | tr ' ' '\n' | grep -qxF -e "$part" || usage_fail "--all has no part \"$part\"; its parts are: $parts"
    done
    chosen_parts=$(echo "${*:-$parts}" | tr ' ' '\n' | awk '!seen[$0]++')
    case $chosen_parts in
        *peers* | *release*) # the wheel is tried in one process with PyTorch
            prepare --all-tests
            export GM_PYTHON="${GM_PYTHON:-$PWD/build-torch/bin/python}"
            ;;
        *) prepare --slow-tests ;;
    esac
    for part in $chosen_parts; do
        logs=build/check-all/$part
        logs_continue
        check_part "$part"
    done
    logs=build/check-all
    for part in $chosen_parts; do
        [ "$failed" -ne 0 ] || rm "$logs/$part/unfinished"
    done
}

# Runs the randomized tests and fuzzers that take hours.
check_long() {
    prepare --all-tests
    logs=build/check-long
    logs_begin
    check_ordinary "long trials" "-L ^long$"
    check_fuzz 600
}

check() {
    started=$(date +%s)
    # Look for nvcc in its usual places, and where scripts/install-deps puts it if the machine has
    # none.
    PATH=$PATH:/usr/local/cuda/bin:/opt/cuda/bin:$PWD/build-nvcc/cuda/bin
    unset GM_TRIALS
    # Many container images set this. Packages are installed uncompiled, so every test would compile them again.
    unset PYTHONDONTWRITEBYTECODE
    case $#:${1:-} in
        0:) check_quick ;;
        1:--landing) check_landing ;;
        1:--long) check_long ;;
        *:--all) shift && check_all "$@" ;;
        2:--zip) check_zip "$2"; return ;;
        1:--help | 1:-h) usage && return ;;
        *) usage_fail "check takes --all [PART...], --landing, --long or --zip ZIP, not \"$*\"" ;;
    esac
    caches_report
    suites_report $(($(date +%s) - started))
}

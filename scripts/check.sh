# shellcheck shell=sh
# What `./run check` runs, in suites that are built and counted alike. Read by `run`, for its words `say` and
# `build`. docs/internals/development.md says what runs when.

passed=0
failed=0
skipped=0
notes=
fixed_addresses=
asan=-DGM_SANITIZE=address,undefined
tsan=-DGM_SANITIZE=thread
asan_ahead=
tsan_ahead=
# Hopper has every kernel, so it is enough for the tests, beside this machine's GPUs. ./run dist compiles for all.
one_gpu="-DGM_CUDA=ON -UGM_NVCC -DGM_CUDA_ARCHITECTURES=90$(scripts/cuda-here | sed -n 's/.*ARCHITECTURES=/;/p')"
# Where the suites' logs go. Those of an interrupted `--all` stay, so that it can be continued.
logs=build/check

# The last result of each test in a log of ctest, as lines of "name result seconds".
results() { # LOG
    sed -n 's/^ *[0-9]*\/[0-9]* Test *#[0-9]*: \([^ ]*\) \.*[ *]*\([A-Za-z]*\).* \([0-9.]*\) sec$/\1 \2 \3/p' "$1" |
        awk '{ last[$1] = $0 } END { for (name in last) print last[name] }' | sort
}

# The tests that ctest's options leave, as lines of "number name".
tests_list() { # FOLDER OPTIONS...
    ctest -N --test-dir "$@" | sed -n 's/^ *Test *#\([0-9]*\): /\1 /p'
}

# Of a list of tests, the numbers of those that have not passed yet, with commas.
tests_due() { # LIST LOG
    results "$2" | awk 'FILENAME == "-" { done[$1] = $2 == "Passed"; next }
        !done[$2] { printf "%s%s", comma, $1; comma = "," }' - "$1"
}

# A test without a result has failed, and so has one that was skipped where GM_SKIPS forbids it.
tests_count() { # LIST LOG
    results "$2" | awk 'FILENAME == "-" { result[$1] = $2; next }
        { print $2, $2 in result ? result[$2] : "Missing" }' - "$1" >"$logs/counted"
    while read -r test result; do
        case $result:${GM_SKIPS:-} in
            Passed:*) passed=$((passed + 1)) ;;
            Skipped:) skipped=$((skipped + 1)) notes="${notes}skipped: $test ($folder)\n" ;;
            Skipped:*) suite_fail "$test lacks a prerequisite: ctest --test-dir $folder -V -R '^$test\$' names it" ;;
            *) suite_fail "$test ($folder)" ;;
        esac
    done <"$logs/counted"
}

suite_fail() { # WHAT
    failed=$((failed + 1))
    notes="${notes}FAILED: $1\n"
}

# suite NAME FOLDER TARGET CHOICE [CMAKE OPTIONS]: builds, runs the tests that ctest's options in CHOICE
# leave, counts. A build that fails is one failure, and so is a choice of no tests.
suite() {
    name=$1
    folder=$2
    target=$3
    choice=$4
    shift 4
    log=$logs/$(echo "$name" | tr -cs 'a-z0-9\n' -).log
    start=$(date +%s)
    say "$name: building in $folder"
    build "$folder" "$target" "$@" || { suite_fail "the build in $folder"; return; }
    built=$(date +%s)
    say "$name: testing (built in $((built - start)) s)"
    # shellcheck disable=SC2086 # options
    tests_list "$folder" $choice >"$logs/chosen"
    [ -s "$logs/chosen" ] || { suite_fail "$name: there is no test"; return; }
    echo >>"$log" # an interruption may have cut a line
    due=$(tests_due "$logs/chosen" "$log")
    # One more than there are cores: many wait for others.
    [ -z "$due" ] || $fixed_addresses ctest --test-dir "$folder" -I "0,0,0,$due" -j $(($(nproc) + 1)) --output-on-failure |
        tee -a "$log"
    tests_count "$logs/chosen" "$log"
    echo "$name: tested in $(($(date +%s) - built)) s"
}

# Randomized tests take fewer seeds, and only the tests labelled "opencl" see OpenCL's drivers, which compile for minutes.
trials_shorten() {
    export GM_TRIALS=few OCL_ICD_VENDORS=/dev/null
}

check_sanitized() { # TARGET CHOICE
    # What they look for shows in few trials; the ordinary build makes the others.
    export GM_TRIALS=few
    # Sanitizers end a program that opens Intel's OpenCL driver.
    export OCL_ICD_VENDORS="${OCL_ICD_VENDORS:-pocl.icd}"
    # Sanitizers of gcc 12 and clang 14 abort where the kernel spreads addresses over 32 bits. Some
    # containers forbid to ask for fixed ones; most of those need not.
    if setarch "$(uname -m)" -R true 2>/dev/null; then
        fixed_addresses="setarch $(uname -m) -R"
    fi
    [ -z "$tsan_ahead" ] || wait "$tsan_ahead"
    suite "thread sanitizer" build-tsan "$1" "$2" $tsan
    [ -z "$asan_ahead" ] || wait "$asan_ahead"
    suite "address and undefined behaviour sanitizers" build-asan "$1" "$2" $asan
}

# Builds in the time that tests leave idle. Workers run at idle priority, so even the lowest nice level would starve
# them. The suite builds again, and so reports what fails here.
build_ahead() { # FOLDER TARGET CMAKE-OPTION
    { chrt --idle 0 cmake -S . -B "$1" -G Ninja "$3" && chrt --idle 0 cmake --build "$1" --target "$2" -j "$(nproc)"; } \
        >/dev/null 2>&1 || true
}

# A compiler cache is used where the machine has one, whichever folder the clone is in.
cache_use() {
    command -v ccache >/dev/null 2>&1 || return 0
    export CMAKE_C_COMPILER_LAUNCHER=ccache CMAKE_CXX_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR="$PWD" CCACHE_NOHASHDIR=1
}

check_ordinary() { # NAME CHOICE
    # shellcheck disable=SC2086 # options
    suite "$1" build all "$2" -DGM_TESTS=ON -DGM_BENCH=ON $one_gpu
}

check_fuzz() { # SECONDS
    suite "fuzzing" build-fuzz fuzz "" -DGM_FUZZ=ON -DCMAKE_C_COMPILER=clang -DGM_FUZZ_SECONDS="$1"
}

# What .ci/run asks of a change.
check_landing() {
    export GM_SKIPS=fail
    trials_shorten
    cache_use
    build_ahead build-tsan landing $tsan &
    tsan_ahead=$!
    build_ahead build-asan landing $asan &
    asan_ahead=$!
    check_ordinary "tests" "-LE ^(all|long)$"
    check_sanitized landing "-LE ^(all|long|lint)$"
}

check_all() {
    check_ordinary "ordinary build" "-LE ^long$"
    check_sanitized all "-LE ^(long|lint)$"
    # From a folder without an older archive: the tests look at the one that this build makes. Its CUDA
    # kernels are those of the ordinary build, which nvcc takes minutes for.
    rm -rf build-dist/dist
    # shellcheck disable=SC2086
    suite "release archive" build-dist dist "" -DGM_TESTS=OFF -DGM_PORTABLE=ON $one_gpu \
        -DGM_CUDA_FATBIN="$PWD/build/src/backends/cuda/kernels.fatbin"
    check_fuzz 10
}

# What repeats itself for hours. The last result is kept in the tree.
check_long() {
    page=bench/results/long.md
    check_ordinary "long trials" "-L long"
    check_fuzz 600
    {
        printf '# Long trials\n\nWhat "./run check --long" said last: %s, commit %s, on %s.\n\n' \
            "$(date +%F)" "$(git log -1 --format=%h)" "$(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -n 1)"
        printf '| trial | seconds | result |\n|---|---|---|\n'
        cat "$logs"/*.log | results /dev/stdin | awk '{ printf "| %s | %d | %s |\n", $1, $3, tolower($2) }'
    } >"$page"
    say "written to $page"
}

# Changes whenever a source or a test does. The linter's own note and the pages of measurements are neither.
sources_sum() {
    find run CMakeLists.txt pyproject.toml README.md bench cmake contracts docker docs examples include kernels packaging \
        python scripts src tests -type f ! -name '*.pyc' ! -name '*.npy' ! -name linted.txt ! -path 'bench/results/*' \
        -exec cksum {} + | sort | cksum
}

# An interrupted run of the same sources is continued: what has passed in it is not run again.
logs_continue() {
    logs=build/check-all
    if [ "$(cat "$logs/unfinished" 2>/dev/null)" = "$(sources_sum)" ]; then
        say "continuing an interrupted run; remove $logs to begin anew"
        return
    fi
    logs_begin
    sources_sum >"$logs/unfinished"
}

logs_begin() {
    rm -rf "$logs"
    mkdir -p "$logs"
}

check() {
    started=$(date +%s)
    [ $# -le 1 ] || set -- "$*"
    # What scripts/install-deps fetches where the machine has none.
    PATH=$PATH:/usr/local/cuda/bin:/opt/cuda/bin:$PWD/build-nvcc/cuda/bin
    case ${1:-} in
        "")
            scripts/install-deps --tests
            logs_begin
            trials_shorten
            suite "tests" build quick "-LE ^(all|long|lint|ci|ci_once)$" -DGM_TESTS=ON -DGM_BENCH=OFF -DGM_CUDA=OFF
            ;;
        --landing)
            scripts/install-deps --ci
            logs_begin
            check_landing
            ;;
        --all)
            scripts/install-deps --all-tests
            export GM_PYTHON="${GM_PYTHON:-$PWD/build-torch/bin/python}"
            logs_continue
            check_all
            rm "$logs/unfinished"
            ;;
        --long)
            scripts/install-deps --all-tests
            logs_begin
            check_long
            ;;
        *)
            echo "run: check takes --all or --long, not \"$1\"" >&2
            exit 2
            ;;
    esac
    say "all in all $(($(date +%s) - started)) s; the logs are in $logs"
    printf '%b\n%d passed, %d failed, %d skipped\n' "$notes" "$passed" "$failed" "$skipped"
    [ "$failed" -eq 0 ]
}

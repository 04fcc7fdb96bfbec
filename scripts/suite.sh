# shellcheck shell=sh
# How a check builds, runs, counts and times a suite of tests, and continues an interrupted one. scripts/check.sh says
# which suites there are. Both are read by `run`, which provides `say` and `build`.

passed=0
failed=0
skipped=0
notes=
stages=  # lines of "seconds name"
timings= # lines of "seconds cpu-seconds test folder"
ctest_launcher=
logs=build/check

# ---- results ----

# The last result of each test in a log of ctest, as lines of "name result seconds failures".
results() { # LOG
    sed -n 's/^ *[0-9]*\/[0-9]* Test *#[0-9]*: \([^ ]*\) \.*[ *]*\([A-Za-z]*\).* \([0-9.]*\) sec$/\1 \2 \3/p' "$1" |
        awk '{ last[$1] = $0; failures[$1] += $2 != "Passed" && $2 != "Skipped" }
            END { for (name in last) print last[name], failures[name] }' | sort
}

# The tests that ctest's options leave, as lines of "number name".
tests_list() { # FOLDER OPTIONS...
    ctest -N --test-dir "$@" | sed -n 's/^ *Test *#\([0-9]*\): /\1 /p'
}

# Prints the numbers of the tests in LIST that have not yet passed in LOG, separated by commas.
tests_due() { # LIST LOG
    results "$2" | awk 'FILENAME == "-" { done[$1] = $2 == "Passed"; next }
        !done[$2] { printf "%s%s", comma, $1; comma = "," }' - "$1"
}

note() { notes="$notes$1\n"; }

suite_fail() { # WHAT
    failed=$((failed + 1))
    note "FAILED: $1"
}

# Counts passed, failed and skipped tests. A test without a result counts as failed, and so does a
# skipped one if GM_SKIPS is set.
tests_count() { # LIST LOG
    results "$2" | awk 'FILENAME == "-" { result[$1] = $2 " " $4; next }
        { print $2, $2 in result ? result[$2] : "Missing" }' - "$1" >"$logs/counted"
    while read -r test result failures; do
        case $result:${GM_SKIPS:-} in
            Passed:*)
                passed=$((passed + 1))
                [ "$failures" -eq 0 ] || note "passed, but failed earlier on the same sources: $test ($folder)"
                ;;
            Skipped:) skipped=$((skipped + 1)) && note "skipped: $test ($folder)" ;;
            Skipped:*) suite_fail "$test lacks a prerequisite: ctest --test-dir $folder -V -R '^$test\$' names it" ;;
            *) suite_fail "$test ($folder)" ;;
        esac
    done <"$logs/counted"
}

# ---- times ----

stage() { # NAME COMMAND...
    stage_name=$1 stage_start=$(date +%s) stage_code=0
    shift
    say "$stage_name"
    "$@" || stage_code=$?
    stages="$stages$(($(date +%s) - stage_start)) $stage_name\n"
    return "$stage_code"
}

# Prints each test's wall and CPU time for $timings. tests/timed.sh has saved the output of `times`
# for each test, such as "0m1.5s 0m0.2s".
tests_times() { # LOG
    results "$1" | LC_ALL=C awk -v folder="$folder" '{
        file = folder "/cpu-times/" $1
        cpu = "-"
        while ((getline line <file) > 0) {
            split(line, t, /[ms] */)
            cpu = sprintf("%.1f", cpu + 60 * (t[1] + t[3]) + t[2] + t[4])
        }
        close(file)
        print $3, cpu, $1, folder
    }'
}

times_print() {
    say "the ten slowest tests; $logs/times has all"
    printf '%b' "$timings" | LC_ALL=C sort -rn |
        LC_ALL=C awk 'NF > 0 { printf "%7.1f s %7s s of CPU  %s (%s)\n", $1, $2, $3, $4 }' >"$logs/times"
    head -n 10 "$logs/times"
    say "the time of each stage"
    printf '%b' "$stages" | while read -r seconds what; do
        printf '%7d s  %s\n' "$seconds" "$what"
    done
}

# ---- resuming an interrupted check ----

is_page='[.]md$\|^[0-9 ]* docs/\|^[0-9 ]* bench/results/'

# Prints a checksum of every source, test and document, except files that editors, Python and the
# examples leave behind.
file_sums() {
    find run CMakeLists.txt pyproject.toml .clang-format .clang-tidy ./*.md bench cmake contracts docker docs examples \
        include kernels packaging python scripts src tests -type f ! -name '*~' ! -name '.*.sw?' ! -name '#*#' \
        ! -name '*.pyc' ! -path 'examples/*.npy' ! -name linted.txt -exec cksum {} + 2>/dev/null | sed 's, \./, ,' | sort
}

# The paths that differ between the checksums in a file and those on standard input.
files_changed() { # FILE
    sort "$1" - | uniq -u | cut -d ' ' -f 3- | sort -u
}

logs_begin() {
    rm -rf "$logs"
    mkdir -p "$logs"
}

# A run that was interrupted, or had failures, is continued unless a source or a test has changed since.
logs_continue() {
    sources=$(file_sums | grep -v "$is_page")
    if [ -f "$logs/unfinished" ]; then
        changed=$(echo "$sources" | files_changed "$logs/unfinished" | head -n 1)
        [ -n "$changed" ] || { say "continuing an earlier run; remove $logs to begin anew"; return; }
        say "beginning anew, because $changed has changed"
    fi
    logs_begin
    echo "$sources" >"$logs/unfinished"
}

# Drops the results of the tests that read a document which has changed since the log began. Such a
# test has the document's path as a ctest label, or "docs" if it reads them all.
readers_forget() { # LOG
    file_sums | grep "$is_page" >"$logs/pages"
    [ -f "$1.pages" ] || cp "$logs/pages" "$1.pages"
    changed=$(files_changed "$1.pages" <"$logs/pages" | tr -c 'A-Za-z0-9/_\n-' . | paste -sd '|' -)
    [ -z "$changed" ] || tests_list "$folder" -L "^(docs|$changed)\$" | while read -r _ test; do
        sed -i "/ Test *#[0-9]*: $test /d" "$1"
    done
    mv "$logs/pages" "$1.pages"
}

# ---- a suite ----

tests_run() { # LIST LOG
    echo >>"$2" # an interruption may have cut a line
    readers_forget "$2"
    due=$(tests_due "$1" "$2")
    [ -n "$due" ] || { echo "all of them have passed in the earlier run"; return; }
    # Run more tests at once than there are cores, since many only wait for heartbeats and timeouts.
    $ctest_launcher ctest --test-dir "$folder" -I "0,0,0,$due" -j $(($(nproc) + 2)) --output-on-failure --no-label-summary |
        tee -a "$2"
}

# suite NAME FOLDER TARGET CHOICE [CMAKE OPTIONS]: builds TARGET, runs the tests that the ctest
# options in CHOICE select, and counts the results. A failed build counts as one failure, and so
# does an empty selection.
suite() {
    name=$1 folder=$2 target=$3 choice=$4
    shift 4
    log=$logs/$(echo "$name" | tr -cs 'a-z0-9\n' -).log
    stage "$name: building in $folder" build "$folder" "$target" "$@" || { suite_fail "the build in $folder"; return; }
    # shellcheck disable=SC2086 # options
    tests_list "$folder" $choice >"$logs/chosen"
    [ -s "$logs/chosen" ] || { suite_fail "$name: there is no test"; return; }
    stage "$name: testing" tests_run "$logs/chosen" "$log"
    tests_count "$logs/chosen" "$log"
    timings="$timings$(tests_times "$log")\n"
}

# Prints the summary of a check, and fails if any test has failed.
suites_report() { # SECONDS
    times_print
    printf '%7d s  in all; the logs are in %s\n\n' "$1" "$logs"
    printf '%b%d passed, %d failed, %d skipped\n' "$notes" "$passed" "$failed" "$skipped"
    [ "$failed" -eq 0 ]
}

#!/bin/sh
# One linter over the files that unlinted.txt does not name: it holds those of the released state, wherever
# they have moved since.
#
#   lint.sh LINTER BUILD   clang-tidy, shellcheck, ruff or mypy; BUILD has a compile_commands.json
#   lint.sh --list         writes unlinted.txt anew, after files were moved: needs the whole history
#   lint.sh --record BUILD lints what has changed, and then writes this commit to linted.txt (see changed.sh)
set -eu
# shellcheck source=tests/tree/changed.sh
. tests/tree/changed.sh
list=tests/tree/unlinted.txt
released=1fad1b8
tools=build-lint/bin # scripts/install-deps --lint

[ $# -gt 0 ] || { sed -n '5,7s/^#//p' "$0"; exit 2; }
if [ "$1" = --list ]; then
    # Follow renames commit by commit, since over the whole range a file that both moved and changed
    # much would look new.
    {
        git ls-tree -r --name-only "$released" | sed 's/^/O\t/'
        git log --reverse -M -l0 --diff-filter=RD --name-status --format= "$released..HEAD"
    } | awk -F '\t' '$1 == "O" { old[$2]; next }
        $2 in old { delete old[$2]; if ($1 ~ /^R/) old[$3] }
        END { for (path in old) print path }' | LC_ALL=C sort >"$list"
    exit 0
fi

# Prints the files to be linted whose name matches the pattern NAMES, or whose "#!" line names
# INTERPRETER.
of() { # NAMES [INTERPRETER]
    # shellcheck disable=SC2016 # awk's variables
    find . -type f ! -path './.git/*' ! -path './build*' ! -path './dist/*' | sed 's,^\./,,' |
        grep -vxF -f "$list" | sort |
        xargs -r awk -v names="$1" -v first="^#!.*${2:-never}" \
            'FILENAME ~ names || $0 ~ first { print FILENAME } { nextfile }'
}

# Prints the changed C files for clang-tidy. Headers are checked on their own, unless only a GPU or
# Windows compiler accepts them. Sources are checked only if this build compiles them. A changed
# path in an #include line does not count as a change.
sources() { # BUILD
    of '[.][ch]$' | changed_only .clang-tidy -I '^#include "' | while read -r file; do
        case $file in
            kernels/groups/* | src/foundations/base/os/windows/*) ;;
            *.h) grep -q '__device__\|^#include "backends/cuda/kernels/\(mma\|bf16\|attention_tile\)[.]h"' "$file" || echo "$file" ;;
            *) ! grep -qF "\"$PWD/$file\"" "$1/compile_commands.json" || echo "$file" ;;
        esac
    done
}

over() { # FILES COMMAND...
    files=$1
    shift
    command -v "$1" >/dev/null || { echo "$1 is missing: scripts/install-deps --lint"; exit 77; }
    [ -n "$files" ] || { echo "there is no new file for it"; exit 0; }
    echo "$files"
    echo "$files" | xargs -P "$(nproc)" -n 1 "$@"
}

# Lints, and records this commit as clean. That requires no uncommitted changes, and a build that
# has every source.
record() { # BUILD
    if ! grep -qs '^GM_BENCH:BOOL=ON' "$1/CMakeCache.txt" || ! grep -qs '^GM_TESTS:STRING=ON' "$1/CMakeCache.txt"; then
        echo "lint.sh: configure $1 with -DGM_TESTS=ON -DGM_BENCH=ON first"
        exit 1
    fi
    git diff --quiet HEAD || { echo "lint.sh: commit your changes first"; exit 1; }
    export GM_TRIALS=few
    sh tests/tree/format.sh
    sh "$0" shellcheck
    sh "$0" clang-tidy "$1"
    git rev-parse HEAD >tests/tree/linted.txt
    echo "tests/tree/linted.txt now names this commit; commit it"
}

case $1 in
    --record) record "${2:-build}" ;;
    # For a header, clang-tidy borrows the options of a source with a similar name, whose include
    # path may lack the needed layers.
    clang-tidy)
        over "$(sources "$2")" clang-tidy-22 -p "$2" --quiet \
            --extra-arg="-idirafter$PWD/src" --extra-arg="-idirafter$PWD/tests" --extra-arg="-idirafter$PWD"
        ;;
    shellcheck) over "$(of '[.]sh$' '[/ ](ba|da)?sh' | changed_if_few .shellcheckrc)" shellcheck -x ;;
    ruff) over "$(of '[.]py$' python)" $tools/ruff check --quiet --line-length 100 --cache-dir build-lint/ruff ;;
    # mypy reads the modules that tests import and the files in unlinted.txt, but reports no errors
    # in them.
    mypy)
        # The package is checked as a whole, against the types of what it imports.
        over python/gradmill $tools/mypy --strict --python-executable build-python/bin/python \
            --no-error-summary --cache-dir build-lint/mypy-package
        over "$(of '[.]py$' python | grep -v '^tests/\|^python/')" \
            $tools/mypy --strict --follow-imports=silent --ignore-missing-imports --no-error-summary \
            --cache-dir build-lint/mypy
        ;;
    *) echo "lint.sh: unknown linter \"$1\""; exit 2 ;;
esac

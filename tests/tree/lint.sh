#!/bin/sh
# One linter over the files that unlinted.txt does not name: it holds those of the released state, wherever
# they have moved since.
#
#   lint.sh LINTER BUILD   clang-tidy, shellcheck, ruff or mypy; BUILD has a compile_commands.json
#   lint.sh --list         writes unlinted.txt anew, after files were moved: needs the whole history
set -eu
list=tests/tree/unlinted.txt
released=1fad1b8
tools=build-lint/bin # scripts/install-deps --lint

if [ "$1" = --list ]; then
    # Commit by commit: over the whole span, a file that changed much and also moved looks like a new one.
    {
        git ls-tree -r --name-only "$released" | sed 's/^/O\t/'
        git log --reverse -M -l0 --diff-filter=RD --name-status --format= "$released..HEAD"
    } | awk -F '\t' '$1 == "O" { old[$2]; next }
        $2 in old { delete old[$2]; if ($1 ~ /^R/) old[$3] }
        END { for (path in old) print path }' | LC_ALL=C sort >"$list"
    exit 0
fi

# The new files that NAMES, a pattern, or their first line tell to be of a language.
of() { # NAMES [INTERPRETER]
    # shellcheck disable=SC2016 # awk's variables
    find . -type f ! -path './.git/*' ! -path './build*' ! -path './dist/*' | sed 's,^\./,,' |
        grep -vxF -f "$list" | sort |
        xargs -r awk -v names="$1" -v first="^#!.*${2:-never}" \
            'FILENAME ~ names || $0 ~ first { print FILENAME } { nextfile }'
}

# The files in which more has changed than their place, and the paths of our headers that they include.
changed() { # COMMIT
    git diff -M -l0 -U0 -I '^#include "' "$1" | sed -n 's,^+++ b/,,p'
}

# clang-tidy takes seconds for a file. At the commit that linted.txt names it had nothing to say of any, so it
# reads what changed since. All it reads for `./run check --long`, which says so, by other rules, and where
# the history does not reach as far.
news() {
    since=$(cat tests/tree/linted.txt)
    if [ "${GM_LINT:-}" = all ] || ! git diff --quiet "$since" -- .clang-tidy 2>/dev/null; then
        cat
        return
    fi
    grep -xF -e "$(changed "$since" && git ls-files --others --exclude-standard)" || true
}

# A header stands alone, unless only a GPU's compiler takes it; a source is read as this machine compiles it,
# and where it does not, not at all.
sources() { # BUILD
    of '[.][ch]$' | news | while read -r file; do
        case $file in
            kernels/groups/*) ;;
            *.h) grep -q '^#include "backends/cuda/kernels/\(mma\|bf16\)[.]h"' "$file" || echo "$file" ;;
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

# After a clean run, if what was read is what is committed, and the build has the benchmarks too.
linted_advance() { # BUILD
    grep -q '^GM_BENCH:BOOL=ON' "$1/CMakeCache.txt" || return 0
    git diff --quiet HEAD -- '*.[ch]' .clang-tidy 2>/dev/null || return 0
    git rev-parse HEAD >tests/tree/linted.txt
    echo "tests/tree/linted.txt now names this commit; commit it"
}

case $1 in
    # For a header it borrows the options of a source with a similar name, which may see other layers.
    clang-tidy)
        over "$(sources "$2")" clang-tidy -p "$2" --quiet \
            --extra-arg="-idirafter$PWD/src" --extra-arg="-idirafter$PWD/tests"
        linted_advance "$2"
        ;;
    shellcheck) over "$(of '[.]sh$' '[/ ](ba|da)?sh')" shellcheck -x ;;
    ruff) over "$(of '[.]py$' python)" $tools/ruff check --quiet --line-length 100 --cache-dir build-lint/ruff ;;
    # What a test imports, or a file of the list, is read and not judged.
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

# shellcheck shell=sh
# The linters and the formatter found nothing at the commit that linted.txt names, so they need to read only what has
# changed since. `lint.sh --record` advances that commit.

# changed_only RULES [OPTIONS OF GIT DIFF]: keeps those paths on standard input that have changed
# since the last linted commit. It keeps all with GM_LINT=all, if the file RULES has changed, or if
# the Git history lacks that commit. A file that has only moved counts as unchanged.
changed_only() {
    since=$(cat tests/tree/linted.txt)
    if [ "${GM_LINT:-}" = all ] || ! git diff --quiet "$since" -- "$1" 2>/dev/null; then
        cat
        return
    fi
    shift
    grep -xF -e "$(git diff -M -l0 -U0 --no-ext-diff --no-color --dst-prefix=b/ "$@" "$since" | sed -n 's,^+++ b/,,p'
        git ls-files --others --exclude-standard)" || true
}

# Like changed_only, for a tool that is quick enough to read every file in `./run check --all`.
changed_if_few() { # RULES
    if [ -n "${GM_TRIALS:-}" ]; then changed_only "$1"; else cat; fi
}

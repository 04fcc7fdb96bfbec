# shellcheck shell=sh
# The linters and the formatter found nothing at the commit that linted.txt names, so they need to read only what has
# changed since. `lint.sh --record` advances that commit.

# changed_only RULES [OPTIONS OF GIT DIFF]: filters the paths on standard input. All of them pass with GM_LINT=all, if the
# file RULES has changed, or if the history does not reach that commit. A file that has only moved has not changed.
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

# The same for a tool that is quick enough to read everything in `./run check --all`.
changed_if_few() { # RULES
    if [ -n "${GM_TRIALS:-}" ]; then changed_only "$1"; else cat; fi
}

#!/bin/sh
# Checks that `cmake --install` puts the program, the library, the manual page and the licence under
# the given prefix, and under DESTDIR for packaging.
#
#   install.sh CMAKE BUILD-FOLDER PROGRAM LIBRARY
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=$("$3" --version)

# installed_check PREFIX: checks that all files are installed under PREFIX, and that the program
# runs from there.
installed_check() {
    [ "$("$1/bin/gradmill" --version)" = "$version" ]
    grep -q '^\.SS worker' "$1/share/man/man1/gradmill.1"
    [ -f "$(find "$1" -name libgradmill.so.0)" ]
    # shellcheck disable=SC2016 # bash expands them
    bash -c '. "$1/share/bash-completion/completions/gradmill" && COMP_WORDS=("$1/bin/gradmill" ini) COMP_CWORD=1 &&
        _gradmill && [ "${COMPREPLY[*]}" = init ]' bash "$1"
    cmp LICENSE "$1/share/doc/gradmill/LICENSE"
    cmp docs/reference/cli.md "$1/share/doc/gradmill/docs/reference/cli.md"
}

"$1" --install "$2" --prefix "$work/a prefix" >/dev/null
installed_check "$work/a prefix"
DESTDIR=$work/package "$1" --install "$2" --prefix /opt/gradmill >/dev/null
installed_check "$work/package/opt/gradmill"
if [ "$(ls "$work/package")" != opt ]; then
    ls "$work/package"
    exit 1
fi

#!/bin/sh
# What the documents point at exists: files and folders named `like/this.c`, pages and their headings. Each
# page for users also keeps to a length that can be read at one sitting; the internals and the ADRs have no limit.
# The functions and structs that the walks through the code name must occur in the sources.
#
#   docs.sh [ROOT]
set -eu
cd "${1:-.}"
pages=$(find . -maxdepth 1 -name '*.md'; find docs docker examples bench/results -name '*.md' 2>/dev/null || true)

named() {
    # shellcheck disable=SC2086,SC2016
    grep -HnoE '`(src|kernels|tests|docs|docker|scripts|cmake|bench|examples)/[A-Za-z0-9_./*-]+`' $pages | tr -d '`'
}

linked() {
    # shellcheck disable=SC2086,SC2016
    grep -HnoE '\]\([A-Za-z0-9_./#-]+\)' $pages | sed 's/\](\(.*\))$/\1/'
}

# A star, or a word such as NAME, stands for what it matches.
exists() {
    [ ! -e "$1" ] || return 0
    # shellcheck disable=SC2046
    set -- $(echo "$1" | sed 's/[A-Z][A-Z]*/*/g')
    [ -e "$1" ]
}

# As GitHub makes them of a page's headings.
anchors() { # PAGE
    sed -n 's/^##* //p' "$1" | tr 'A-Z ' 'a-z-' | tr -cd 'a-z0-9_\n-'
}

link_check() { # PAGE LINE LINK
    file=${3%%#*}
    target=$(dirname "$1")/${file:-$(basename "$1")}
    if ! exists "$target"; then
        echo "$1:$2: there is no $file beside it"
    elif [ "$file" != "$3" ] && ! anchors "$target" | grep -qxF "${3#*#}"; then
        echo "$1:$2: there is no heading for $3"
    fi
}

length_check() { # PAGE
    case $1 in
        docs/internals/* | docs/adr/*) return 0 ;;
        ./README.md) most=1200 ;;
        docs/guides/*) most=1000 ;;
        *) most=3000 ;;
    esac
    words=$(wc -w <"$1")
    [ "$words" -le "$most" ] ||
        echo "$1 has $words words, and may have $most: cut a list of handled cases, or split the page by topic"
}

# Only whole words count, so a name that has since gained a suffix is reported too.
names_check() { # PAGE
    # shellcheck disable=SC2016
    names=$(grep -oE '`[^`]+`' "$1" | grep -owE '(gm|gradmill)_[A-Za-z0-9_]+' | sort -u)
    [ -n "$names" ] || return 0
    found=$(LC_ALL=C grep -rhowF --include='*.[ch]' --include='*.cl' --include='*.cu' -e "$names" \
        src kernels | sort -u)
    for name in $(echo "$names" | grep -vxF -e "$found"); do
        echo "$1: there is no $name in the sources"
    done
}

missing=$(
    for page in docs/internals/walk-*.md; do
        [ ! -e "$page" ] || names_check "$page"
    done
    for page in $pages; do
        length_check "$page"
    done
    { named || true; } | while IFS=: read -r page line path; do
        exists "$path" || echo "$page:$line: there is no $path"
    done
    { linked || true; } | while IFS=: read -r page line path; do
        link_check "$page" "$line" "$path"
    done
)
[ -z "$missing" ] && exit 0
echo "$missing"
exit 1

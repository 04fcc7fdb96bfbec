#!/bin/sh
# The manual page in the archive: nothing that groff would warn of, and every verb and option of the
# program in it, with its meaning.
#
#   manual.sh FOLDER-OF-THE-ARCHIVE
set -eu
. tests/dist/lib.sh
archive_find "$1"
command -v groff >/dev/null 2>&1 || { echo "groff is not installed"; exit 77; }
tar -xzf "$archive" -C "$work" --strip-components 1
page=$work/share/man/man1/gradmill.1
cmp packaging/completion "$work/share/bash-completion/completions/gradmill"

groff -man -ww -Tascii "$page" >"$work/shown" 2>"$work/warned"
[ ! -s "$work/warned" ] || { cat "$work/warned" >&2; fail "groff warns of the page"; }
if grep -n '@[A-Z_]*@' "$page"; then fail "a place in the page was not filled in"; fi

# Without the marks for bold and underlined letters, and as one line of words.
words() { tr -s ' \n' '  '; }
GROFF_NO_SGR=1 groff -man -Tascii -rHY=0 -P-bou "$page" | words >"$work/text"
words_of_lines() { sed 's/  */ /g; s/ $//'; }
said() {
    grep -qF -e "$1" "$work/text" || fail "the page does not say: $1"
}
said "gradmill - $("$work/bin/gradmill" --help | sed -n '1s/^gradmill: //p')"
"$work/bin/gradmill" --help | sed -n 's/^  \([a-z][a-z-]*\)  *[a-z].*/\1/p' >"$work/verbs"
[ -s "$work/verbs" ] || fail "the program lists no verbs"
while read -r verb; do
    said "gradmill $verb "
    "$work/bin/gradmill" "$verb" --help-all >"$work/help"
    sed -n '3p; /^options:/,$s/^  *//p' "$work/help" | words_of_lines >"$work/lines"
    while read -r line; do said "$line"; done <"$work/lines"
done <"$work/verbs"

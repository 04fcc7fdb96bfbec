#!/bin/sh
# Tests that help texts and progress lines fit the terminal's width: screen.sh GRADMILL
set -eu
. tests/cli/lib.sh

# fits COLUMNS FILE: checks that every line of FILE is shorter than COLUMNS.
fits() {
    long=$(awk -v columns="$1" 'length >= columns' "$2")
    [ -z "$long" ] || fail "$1 columns: $long"
}

# Help is wrapped to $COLUMNS, or to 80 by default.
# shellcheck disable=SC2086 # no verb is no argument
for verb in $("$gradmill" --help | sed -n 's/^  \([a-z]*\)  *[a-z].*/\1/p') ''; do
    "$gradmill" $verb --help >help.txt
    fits 80 help.txt
    COLUMNS=60 "$gradmill" $verb --help >narrow.txt
    fits 60 narrow.txt
    [ "$(tr -s ' \n' '  ' <help.txt)" = "$(tr -s ' \n' '  ' <narrow.txt)" ] ||
        fail "$verb --help says something else in 60 columns"
    COLUMNS=none "$gradmill" $verb --help | cmp - help.txt || fail "COLUMNS=none is not 80"
done

# terminal COLUMNS COMMAND: runs COMMAND on a pseudo-terminal of that width, and saves its output in
# seen.txt.
terminal() {
    script -qefc "stty cols $1 rows 24; $2" seen.txt >/dev/null </dev/null || fail "$2: $(cat seen.txt)"
}
# Prints each redraw of the progress line on a line of its own, without the escape code that clears
# the screen's rest.
drawn() { tr '\r' '\n' <seen.txt | sed 's/\x1b\[J//g' | grep '^\['; }

# A job's progress stays on one line, with a single newline at its end. A width of 0 is a terminal
# that does not know its size.
job_write job 40
for columns in 80 60 30 0; do
    terminal $columns "'$gradmill' train job.json --out on-$columns --threads 1"
    drawn >lines.txt
    fits $((columns > 0 ? columns : 80)) lines.txt
    grep -q '^\[##*\] 40/40' lines.txt || fail "$columns columns: the last step is not shown: $(cat lines.txt)"
    [ "$(grep -c '^.*\[[#.]*\] ' seen.txt)" -eq 1 ] || fail "$columns columns: progress took several lines"
done

# If the terminal becomes narrower during a run, the next progress line must fit.
job_write long 100000
cat >resize.sh <<END
"$gradmill" train long.json --out resized --threads 1 &
until grep -q '\] [0-9]*/100000 .*validation' seen.txt; do :; done
stty cols 40
until tr '\r' '\n' <seen.txt | tail -n 3 | grep -q '^\[[#.]*\] [0-9]*/100000 .\{0,20\}.\[J\$'; do :; done
kill -INT \$!
wait \$! || [ \$? -eq 9 ]
END
terminal 100 "sh resize.sh"
grep -q 'stopped after step' seen.txt || fail "the resized run was not stopped: $(tail -n 3 seen.txt)"

#!/bin/sh
# Checks that there is no call cycle between a library's top folders. layers.sh checks includes,
# while this reads the symbols of the built objects, and so also sees calls through a header that
# every folder may include.
#
#   calls.sh OBJECT:OBJECT:...
set -eu

# Prints "caller callee symbol" for each symbol that one folder uses from another.
calls() {
    echo "$1" | tr ':' '\n' | xargs nm -A -g | awk '
        { folder = $1; sub(/\/[^\/]*$/, "", folder); sub(/.*\.dir(\/\.)?/, ".", folder) }
        { split(folder, levels, "/"); folder = "./" levels[2] }
        $(NF - 1) == "U" { wanted[folder, $NF]; next }
        { home[$NF] = folder }
        END {
            for (pair in wanted) {
                split(pair, part, SUBSEP)
                if (part[2] in home && home[part[2]] != part[1])
                    print part[1], home[part[2]], part[2]
            }
        }' | sort
}

acyclic() {
    cut -d ' ' -f 1,2 | tsort >/dev/null
}

all=$(calls "$1")
[ -n "$all" ] || { echo "no folder calls another: these are not the library's objects"; exit 1; }
if ! echo "$all" | acyclic; then
    echo "the calls between pairs of folders, the rarest first:"
    echo "$all" | awk '{ count[$1 " -> " $2]++; names[$1 " -> " $2] = names[$1 " -> " $2] " " $3 }
        END { for (pair in count) print count[pair], pair ":" substr(names[pair], 1, 200) }' | sort -n | head -n 10
    exit 1
fi
if { echo "$all" && echo "$all" | awk 'NR == 1 { print $2, $1 }'; } | acyclic 2>/dev/null; then
    echo "a call backwards would not be found"
    exit 1
fi
echo "$(echo "$all" | wc -l) symbols cross folders, in no cycle"

# One verb's --help-all (src/cli/help.c writes it) as a section of the manual page.

function text(line) {
    gsub(/\\/, "\\e", line)
    gsub(/-/, "\\-", line)
    gsub(/\^/, "\\(ha", line)
    gsub(/~/, "\\(ti", line)
    sub(/^\./, "\\\\\\&.", line)
    sub(/^'/, "\\\\\\&'", line)
    return line
}

# "--name VALUE" with the value in italics.
function option(head,    blank) {
    blank = index(head, " ")
    if (blank == 0)
        return "\\fB" text(head) "\\fR"
    return "\\fB" text(substr(head, 1, blank - 1)) "\\fR \\fI" text(substr(head, blank + 1)) "\\fR"
}

/^usage: gradmill / {
    usage = $0
    sub(/^usage: /, "", usage)
    print ".SS " text($3)
    print ".nf\n.B " text(usage) "\n.fi"
    part = "prose"
    next
}
/^options:$/ { part = "options"; next }
/^[a-z ]* options:$/ && part == "options" { print ".PP\n.I " text($0); next }
part == "prose" {
    if ($0 == "")
        print ".PP"
    else if (/^ /) # laid out by hand
        print ".br\n" text($0)
    else
        print text($0)
    next
}
part == "options" && match($0, /^  --[^ ]+( [^ ]+)? /) {
    print ".TP\n" option(substr($0, 3, RLENGTH - 3))
    help = substr($0, RLENGTH + 1)
    sub(/^ +/, "", help)
    print text(help)
    next
}
part == "options" && /^ +[^ ]/ { sub(/^ +/, ""); print text($0); next }
part == "options" && $0 != "" {
    print "man.awk: not understood: " $0 >"/dev/stderr"
    exit 1
}

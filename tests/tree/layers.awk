# Looks at every #include of the files named as arguments. It follows arrows.awk.

# The longest listed folder that holds the path; "" when none does.
function layer_of(path,    folder) {
    folder = path
    while (sub(/\/[^\/]*$/, "", folder))
        if (folder in layers)
            return folder
    return ""
}

# True when `target` or a folder above it is among the folders of `key`.
function listed(set, key, target) {
    do
        if ((key, target) in set)
            return 1
    while (sub(/\/[^\/]*$/, "", target))
    return 0
}

function fault(text) {
    printf "%s:%d: %s\n", FILENAME, FNR, text
    faults++
}

function quoted_check(target,    to) {
    to = layer_of(target)
    if (target ~ /(^|\/)\.\.?(\/|$)/ || target !~ /\//)
        fault("\"" target "\": write the whole path, \"area/layer/file.h\"")
    else if (to == "")
        fault("\"" target "\": this folder is no layer of layers.txt")
    else if (!may_use(from, to) && !listed(opened, target, from))
        fault(from " may not include " to " (\"" target "\")")
}

function library_check(target,    prefix) {
    for (prefix in libraries)
        if (index(target, prefix) == 1 && !listed(users, prefix, from))
            fault("<" target "> belongs to: " libraries[prefix])
}

FNR == 1 {
    path = FILENAME
    sub(/^src\//, "", path)
    from = layer_of(path)
    if (from == "")
        fault("this folder is no layer of layers.txt")
}

/^[ \t]*#[ \t]*include[ \t]*"/ {
    target = $0; sub(/^[^"]*"/, "", target); sub(/".*/, "", target)
    quoted_check(target)
}

/^[ \t]*#[ \t]*include[ \t]*</ {
    target = $0; sub(/^[^<]*</, "", target); sub(/>.*/, "", target)
    library_check(target)
}

# An #include of a macro would pass unseen.
/^[ \t]*#[ \t]*include[ \t]*[^ \t"<]/ { fault("write out what is included") }

END { exit faults > 0 }

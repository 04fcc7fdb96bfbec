# Reads the table of layers.txt, and says which layer may use which. layers.awk and links.awk build on it.

function words_into(set, key, prefix, text,    i, n, part) {
    n = split(text, part, " ")
    for (i = 1; i <= n; i++)
        set[key, prefix part[i]] = 1
}

function area_of(path) {
    sub(/\/.*/, "", path)
    return path
}

function may_use(from, to) {
    if (area_of(from) == area_of(to))
        return from == to || (from, to) in beside
    return (area_of(from), area_of(to)) in below && !(to in private)
}

function table_refuse(text) {
    print table ": " text
    exit (unreadable = 1)
}

BEGIN {
    while ((getline line < table) > 0) {
        if (line ~ /^[ \t]*(#|$)/)
            continue
        split(line, half, ":")
        split(half[1], head, " ")
        kind = head[1]
        name = head[2]
        if (kind == "area") {
            layers[area = name] = 1
            words_into(below, area, "", half[2])
        } else if (kind == "layer" || kind == "private") {
            # An area with layers has no code of its own, unless "." follows them.
            delete layers[area]
            layers[name = name == "." ? area : area "/" name] = 1
            if (kind == "private")
                private[name] = 1
            words_into(beside, name, area "/", half[2])
        } else if (kind == "header") {
            words_into(opened, name, "", half[2])
        } else if (kind == "library") {
            libraries[name] = half[2]
            words_into(users, name, "", half[2])
        } else {
            table_refuse("cannot read: " line)
        }
    }
    if (area == "")
        table_refuse("there is no area")
}

END {
    if (unreadable)
        exit 1
}

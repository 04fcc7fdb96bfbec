# Checks what every gm_library links in the CMakeLists.txt files named as arguments. A layer that links another can include
# it, so the compiler keeps the arrows only as long as these lines do. It follows arrows.awk.

BEGIN { folder["gm_kernels"] = "kernels" }

FNR == 1 { open = 0 }
{ sub(/#.*/, "") }
/^[ \t]*gm_library\(/ { open = 1; text = "" }
open { text = text " " $0 }
open && /\)/ { open = 0; library_read(text) }

# Libraries of the tree are called gm_*; anything else is foreign and layers.awk's affair.
function library_read(text,    n, i, word, name) {
    gsub(/[()]/, " ", text)
    n = split(text, word, /[ \t]+/)
    name = ""
    for (i = 1; i < n; i++) {
        if (word[i] == "NAME")
            name = word[i + 1]
        if (word[i] == "FOLDER")
            folder[name] = word[i + 1]
    }
    for (i = 1; i <= n; i++)
        if (word[i] ~ /^gm_/ && word[i] != name && word[i] != "gm_library") {
            link_from[++links] = name
            link_to[links] = word[i]
        }
}

function has_header_for(to, from,    key, part) {
    for (key in opened)
        if (split(key, part, SUBSEP) && part[2] == from && index(part[1], to "/") == 1)
            return 1
    return 0
}

END {
    for (i = 1; i <= links; i++) {
        from = folder[link_from[i]]
        to = folder[link_to[i]]
        if (to == "") {
            printf "%s links %s, which is no layer\n", link_from[i], link_to[i]
            faults++
        } else if (!may_use(from, to) && !has_header_for(to, from)) {
            printf "%s (%s) may not link %s (%s)\n", link_from[i], from, link_to[i], to
            faults++
        }
    }
    if (links == 0) {
        print "no gm_library was found"
        faults++
    }
    exit faults > 0
}

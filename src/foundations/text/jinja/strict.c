/* The checks of a strict render. They reject uses of a dataset's values that Jinja allows, but that
   would silently corrupt a training sample. */
#include "foundations/text/jinja/value.h"

#include <strings.h>

void gm_jj_check_printed(struct machine *m, struct value v)
{
    if (!gm_jj_is_strict(m))
        return;
    /* An inline `if` without `else` gives an undefined named "else", which may print as empty. */
    if (v.kind == UNDEFINED && !gm_jj_string_equals(v, "else"))
        gm_jj_defined_require(m, v);
    if (v.kind == NONE)
        gm_jj_raise(m, "a value is null; remove the record, or write {{ VALUE or '' }}");
    if (v.kind == LIST || v.kind == TUPLE || v.kind == DICT)
        gm_jj_raise(m, "a value is a %s; take a part of it, or use the filter join or tojson",
                    gm_jj_type_name(v));
}

/* Rejects indexing or iterating over a string that looks like "[...]". That is how pandas writes a
   list into a CSV file. */
void gm_jj_check_sequence(struct machine *m, struct value v)
{
    if (gm_jj_is_strict(m) && v.kind == STRING && v.size > 1 && v.text[0] == '[' &&
        v.text[v.size - 1] == ']')
        gm_jj_raise(m, "this text is no list, so its items would be single characters: %.*s",
                    SHOWN(v));
}

struct value gm_jj_check_condition(struct machine *m, struct value v)
{
    if (gm_jj_is_strict(m) && v.kind == STRING && v.size == strlen("false") &&
        strncasecmp(v.text, "false", v.size) == 0)
        gm_jj_raise(m, "the text '%.*s' would count as true; compare it with ==", SHOWN(v));
    return v;
}

/* Binds names to variables as Jinja's compiler does. The parser notes each mention of a name. A
   scope is bound after the whole of its parent, because a loop or macro also sees the variables
   that are set further down. */
#include "foundations/text/jinja/syntax.h"

struct mention {
    struct node *name;
    enum use use;
    struct mention *next;
};

struct scope *gm_jj_scope_open(struct parser *p)
{
    /* Nesting is limited, since a lookup walks through all enclosing scopes. */
    enum { MAX_SCOPES = 32 };
    struct scope *parent = p->scope;
    int depth = 0;
    for (const struct scope *around = parent; around; around = around->parent)
        if (++depth == MAX_SCOPES)
            gm_jj_fail(p->m, GM_LIMIT, "the template exceeds the limit on nesting");
    struct scope *scope =
        NEW(p->m, struct scope, .parent = parent, .index = p->template->scope_count++,
            .in_loop = parent && parent->in_loop, .in_macro = parent && parent->in_macro);
    scope->last_mention = &scope->mentions;
    if (p->last_scope)
        p->last_scope->next = scope;
    p->scope = p->last_scope = scope;
    return scope;
}

void gm_jj_name_use_record(struct parser *p, struct node *name, enum use use)
{
    struct scope *scope = p->scope;
    if (use == STORE && scope->open_branches > 0)
        use = STORE_IN_BRANCH;
    *scope->last_mention = NEW(p->m, struct mention, .name = name, .use = use);
    scope->last_mention = &(*scope->last_mention)->next;
}

static const struct symbol *symbol_find(struct machine *m, const struct scope *scope,
                                        struct value name)
{
    for (; scope; scope = scope->parent) {
        gm_jj_steps_charge(m, 1);
        for (const struct symbol *symbol = scope->symbols; symbol; symbol = symbol->next)
            if (gm_jj_equal(m, symbol->name, name))
                return symbol;
    }
    return NULL;
}

/* Returns whether Jinja gives the name a special meaning in this scope, such as `kwargs` in a
   macro. */
static bool is_special_name(const struct scope *scope, struct value name,
                            const struct symbol *found)
{
    if (scope->in_macro && !(found && found->scope->in_macro) &&
        (gm_jj_string_equals(name, "varargs") || gm_jj_string_equals(name, "kwargs") ||
         gm_jj_string_equals(name, "caller")))
        return true;
    return !found && gm_jj_string_equals(name, "self");
}

static const struct symbol *symbol_find_or_declare(struct machine *m, struct scope *scope,
                                                   struct value name, enum use use)
{
    const struct symbol *found = symbol_find(m, scope, name);
    if (use == LOAD && is_special_name(scope, name, found))
        gm_jj_refuse(m, "the variable '%.*s'", SHOWN(name));
    if (found && (use == LOAD || found->scope == scope))
        return found;
    scope->symbols =
        NEW(m, struct symbol, .name = name, .scope = scope, .slot = scope->symbol_count++,
            .outer = use == PARAMETER ? NULL : found,
            .starts_undefined = use == STORE || use == PARAMETER, .next = scope->symbols);
    return scope->symbols;
}

void gm_jj_names_bind(struct machine *m, struct scope *root)
{
    for (struct scope *scope = root; scope; scope = scope->next) {
        for (int parameters = 1; parameters >= 0; parameters--) {
            for (const struct mention *at = scope->mentions; at; at = at->next) {
                m->line = at->name->line;
                if ((at->use == PARAMETER) == parameters)
                    at->name->symbol = symbol_find_or_declare(m, scope, at->name->value, at->use);
            }
        }
    }
}

bool gm_jinja_uses_variable(const struct gm_jinja *template, const char *name)
{
    for (const struct scope *scope = template->root.scope; scope; scope = scope->next) {
        for (const struct symbol *s = scope->symbols; s; s = s->next) {
            if (!s->outer && !s->starts_undefined && gm_jj_string_equals(s->name, name))
                return true;
        }
    }
    return false;
}

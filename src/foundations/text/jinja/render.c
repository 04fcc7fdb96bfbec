/* Renders a template by walking its syntax tree. */
#include <assert.h>

#include "foundations/text/jinja/syntax.h"

/* The variables of a scope while it runs. */
struct frame {
    const struct scope *scope;
    struct frame *parent; /* the enclosing scope's frame, or the next frame in the free list */
    bool closed;
    struct value slots[];
};

struct macro {
    const struct node *node;
    struct frame *frame;
};

struct render {
    struct machine m;
    const struct gm_jinja *template;
    const json_t *json;
    struct value variables;
    struct frame **spare; /* free lists of reusable frames, indexed by scope */
    struct value captured;
    unsigned open_captures;
};

/* A running for loop. Its `if` filter is evaluated lazily, only as far as the loop looks ahead,
   since the body may change what the filter reads. */
struct loop {
    struct render *r;
    const struct node *condition;
    /* the frame around the loop; NULL while the filter runs and after the loop */
    struct frame *frame;
    struct value source, kept;
    size_t tested, index;
};

enum flow { GO_ON, BREAK, CONTINUE };

static struct value evaluate(struct render *r, struct frame *f, const struct node *n);
static enum flow execute(struct render *r, struct frame *f, const struct node *n);

/* ---- variables ---- */

static struct value *slot_of(struct frame *f, const struct symbol *symbol)
{
    while (f != NULL && f->scope != symbol->scope)
        f = f->parent;
    assert(f != NULL); /* The parser has found the symbol in a scope around this one. */
    return &f->slots[symbol->slot];
}

static struct frame *frame_open(struct render *r, struct frame *parent, const struct scope *scope)
{
    struct frame *f = r->spare[scope->index];
    if (f)
        r->spare[scope->index] = f->parent;
    else
        f = gm_jj_alloc(&r->m, sizeof *f + scope->symbol_count * sizeof *f->slots);
    *f = (struct frame){.scope = scope, .parent = parent};
    gm_jj_steps_charge(&r->m, 1 + scope->symbol_count);
    for (const struct symbol *s = scope->symbols; s; s = s->next)
        f->slots[s->slot] = s->outer              ? *slot_of(parent, s->outer)
                            : s->starts_undefined ? gm_jj_undefined(MISSING, s->name)
                                                  : NOTHING;
    return f;
}

static void frame_close(struct render *r, struct frame *f)
{
    f->closed = true;
    /* A namespace may still refer to the macro, so its frame cannot be reused. */
    if (f->scope->defines_macro)
        return;
    f->parent = r->spare[f->scope->index];
    r->spare[f->scope->index] = f;
}

static struct value variable_load(struct render *r, struct frame *f, const struct node *name)
{
    struct value *slot = slot_of(f, name->symbol);
    if (slot->kind == MISSING)
        *slot = gm_jj_dict_get(&r->m, r->variables.dict, name->value);
    if (slot->kind != MISSING)
        return *slot;
    const struct builtin *global = gm_jj_builtin_find(gm_jj_globals, name->value);
    *slot = global ? (struct value){.kind = FUNCTION,
                                    .function = NEW(&r->m, struct function, .builtin = global)}
                   : gm_jj_undefined(MISSING, name->value);
    return *slot;
}

static void assign(struct render *r, struct frame *f, const struct node *target, struct value v)
{
    struct machine *m = &r->m;
    gm_jj_steps_charge(m, 1);
    if (target->kind == N_NAME) {
        *slot_of(f, target->symbol) = v;
    } else if (target->kind == N_ATTRIBUTE) {
        struct value object = variable_load(r, f, target->a);
        if (object.kind != NAMESPACE)
            gm_jj_raise(m, "cannot assign attribute on non-namespace object");
        gm_jj_check_attribute(m, target->value);
        gm_jj_dict_set(m, object.dict, target->value, v);
    } else {
        struct value list = gm_jj_to_list(m, v);
        size_t i = 0;
        for (target = target->a; target && i < list.size; target = target->next)
            assign(r, f, target, list.items[i++]);
        if (target || i < list.size)
            gm_jj_raise(m, "%s values to unpack", target ? "not enough" : "too many");
    }
}

/* ---- calls ---- */

/* Returns the index of the argument that supplies a parameter, by position or name, or SIZE_MAX. */
static size_t argument_index_find(struct machine *m, struct arguments given, size_t position,
                                  struct value name)
{
    gm_jj_steps_charge(m, 1);
    if (position < given.positional)
        return position;
    for (size_t i = 0; i < given.named; i++)
        if (gm_jj_equal(m, given.names[i], name))
            return given.positional + i;
    return SIZE_MAX;
}

/* Binds a macro's arguments. Defaults are evaluated last, because they may use other parameters. */
static void bind_parameters(struct render *r, struct frame *f, const struct node *macro,
                            struct arguments given)
{
    size_t position = 0, used = 0;
    for (const struct node *p = macro->c; p; p = p->next) {
        size_t index = argument_index_find(&r->m, given, position++, p->b->value);
        if (index != SIZE_MAX) {
            assign(r, f, p->b, given.values[index]);
            used++;
        }
    }
    if (used != given.positional + given.named)
        gm_jj_raise(&r->m, "macro '%.*s' was given an argument that it does not take",
                    SHOWN(macro->a->value));
    position = 0;
    for (const struct node *p = macro->c; p; p = p->next)
        if (argument_index_find(&r->m, given, position++, p->b->value) == SIZE_MAX && p->a)
            assign(r, f, p->b, evaluate(r, f, p->a));
}

static struct value call_macro(struct render *r, const struct macro *macro, struct arguments given)
{
    if (macro->frame->closed)
        gm_jj_refuse(&r->m, "calling a macro after the end of the block that defines it");
    struct frame *f = frame_open(r, macro->frame, macro->node->scope);
    size_t mark = gm_jj_stack_mark(&r->m);
    r->open_captures++;
    bind_parameters(r, f, macro->node, given);
    execute(r, f, macro->node->b);
    r->open_captures--;
    frame_close(r, f);
    return gm_jj_stack_take(&r->m, mark, STRING);
}

/* Implements **dict: returns the arguments with the dict's items added as named arguments. */
static struct arguments dict_arguments_unpack(struct machine *m, struct arguments given,
                                              struct value dict)
{
    if (gm_jj_defined_require(m, dict).kind != DICT)
        gm_jj_raise(m, "the argument after ** must be a mapping, not '%s'", gm_jj_type_name(dict));
    const struct value *pair = gm_jj_dict_pairs(m, dict.dict);
    size_t mark = gm_jj_stack_mark(m);
    gm_jj_put_bytes(m, given.values, (given.positional + given.named) * sizeof *pair);
    for (size_t i = 0; i < dict.dict->count; i++)
        gm_jj_push(m, pair[2 * i + 1]);
    given.values = gm_jj_stack_take(m, mark, LIST).items;
    for (size_t i = 0; i < given.named; i++) {
        if (gm_jj_contains(m, dict, given.names[i]))
            gm_jj_raise(m, "the argument '%.*s' is given twice", SHOWN(given.names[i]));
        gm_jj_push(m, given.names[i]);
    }
    for (size_t i = 0; i < dict.dict->count; i++)
        gm_jj_push(m, gm_jj_string_require(m, pair[2 * i]));
    given.names = gm_jj_stack_take(m, mark, LIST).items;
    given.named += dict.dict->count;
    return given;
}

/* Evaluates the arguments, and calls `builtin` on `self`, or `self` itself if `builtin` is NULL. */
static struct value call_with_arguments(struct render *r, struct frame *f, const struct node *n,
                                        const struct builtin *builtin, struct value self)
{
    size_t count = 0;
    for (const struct node *argument = n->b; argument; argument = argument->next)
        count++;
    /* The parser limits `count` to MAX_ARGUMENTS. */
    struct value values[count + 1], names[count + 1];
    struct arguments given = {.values = values, .names = names};
    for (const struct node *argument = n->b; argument; argument = argument->next) {
        if (argument->kind == N_SPREAD) {
            given = dict_arguments_unpack(&r->m, given, evaluate(r, f, argument->a));
        } else if (argument->kind == N_KEYWORD) {
            values[given.positional + given.named] = evaluate(r, f, argument->a);
            names[given.named++] = argument->value;
        } else {
            values[given.positional++] = evaluate(r, f, argument);
        }
    }
    r->m.line = n->line;
    if (builtin)
        return gm_jj_call(&r->m, builtin, self, given);
    if (gm_jj_defined_require(&r->m, self).kind == FUNCTION)
        return gm_jj_call(&r->m, self.function->builtin, self.function->self, given);
    if (self.kind != MACRO)
        gm_jj_raise(&r->m, "'%s' object is not callable", gm_jj_type_name(self));
    return call_macro(r, self.macro, given);
}

static struct value evaluate_call(struct render *r, struct frame *f, const struct node *n)
{
    if (n->a->kind != N_ATTRIBUTE)
        return call_with_arguments(r, f, n, NULL, evaluate(r, f, n->a));
    struct value object = evaluate(r, f, n->a->a);
    const struct builtin *method = gm_jj_method_find(&r->m, object, n->a->value);
    return call_with_arguments(r, f, n, method,
                               method ? object : gm_jj_attribute(&r->m, object, n->a->value));
}

/* ---- expressions ---- */

static struct value evaluate_list_or_dict(struct render *r, struct frame *f, const struct node *n)
{
    size_t mark = gm_jj_stack_mark(&r->m);
    for (const struct node *item = n->a; item; item = item->next)
        gm_jj_push(&r->m, evaluate(r, f, item));
    struct value list = gm_jj_stack_take(&r->m, mark, n->kind == N_TUPLE ? TUPLE : LIST);
    if (n->kind != N_DICT)
        return list;
    struct value dict = gm_jj_dict_new(&r->m, DICT, list.size / 2);
    for (size_t i = 0; i < list.size; i += 2)
        gm_jj_dict_set(&r->m, dict.dict, list.items[i], list.items[i + 1]);
    return dict;
}

static bool evaluate_comparison(struct render *r, struct frame *f, const struct node *n,
                                struct value left)
{
    for (n = n->b; n; n = n->next) {
        struct value right = evaluate(r, f, n->a);
        if (!gm_jj_compare(&r->m, n->op, left, right))
            return false;
        left = right;
    }
    return true;
}

/* Evaluates a[key]. A strict render rejects a computed negative index, because datasets write a
   hidden label as -1, which would silently select the last class. */
static struct value evaluate_subscript(struct render *r, struct frame *f, const struct node *n,
                                       struct value a)
{
    struct value key = evaluate(r, f, n->b);
    gm_jj_check_sequence(&r->m, a);
    if (gm_jj_is_strict(&r->m) && a.kind != DICT && key.kind == INT && key.integer < 0 &&
        n->b->kind != N_SIGN && n->b->kind != N_CONSTANT)
        gm_jj_raise(&r->m, "the index %lld is negative, as that of a hidden label is",
                    (long long)key.integer);
    return gm_jj_subscript(&r->m, a, key);
}

/* Evaluates the node `n`, whose first operand has already been evaluated to `a`. */
static struct value evaluate_with_operand(struct render *r, struct frame *f, const struct node *n,
                                          struct value a)
{
    struct machine *m = &r->m;
    switch (n->kind) {
    case N_ATTRIBUTE:
        return gm_jj_attribute(m, a, n->value);
    case N_SUBSCRIPT:
        return evaluate_subscript(r, f, n, a);
    case N_SLICE: {
        struct value bounds[3];
        for (size_t i = 0; i < 3; i++) {
            n = i == 0 ? n->b : n->next;
            bounds[i] = evaluate(r, f, n);
        }
        return gm_jj_slice(m, a, bounds);
    }
    case N_BUILTIN:
        if (!n->builtin)
            gm_jj_refuse_unknown(m, n);
        return call_with_arguments(r, f, n, n->builtin, a);
    case N_NOT:
        return BOOL_OF(!gm_jj_is_truthy(gm_jj_check_condition(m, a)));
    case N_SIGN:
        return n->op == OP_SUBTRACT ? gm_jj_negate(m, a)
               : a.kind == FLOAT    ? a
                                    : INT_OF(gm_jj_integer_require(m, a));
    case N_AND:
    case N_OR:
        return gm_jj_is_truthy(a) == (n->kind == N_OR) ? a : evaluate(r, f, n->b);
    case N_COMPARE:
        return BOOL_OF(evaluate_comparison(r, f, n, a));
    case N_CHOICE:
        return evaluate(r, f, gm_jj_is_truthy(gm_jj_check_condition(m, a)) ? n->b : n->c);
    default:
        return gm_jj_operate(m, n->op, a, evaluate(r, f, n->b));
    }
}

static bool accepts_undefined_operand(const struct node *n)
{
    return n->kind == N_BUILTIN &&
           (gm_jj_string_equals(n->value, "default") || gm_jj_string_equals(n->value, "d") ||
            gm_jj_string_equals(n->value, "defined") || gm_jj_string_equals(n->value, "undefined"));
}

static struct value evaluate_allowing_undefined(struct render *r, struct frame *f,
                                                const struct node *n)
{
    struct value v;
    r->m.line = n->line;
    gm_jj_depth_enter(&r->m);
    if (n->kind == N_CONSTANT)
        v = n->value;
    else if (n->kind == N_NAME)
        v = variable_load(r, f, n);
    else if (n->kind == N_CAPTURED)
        v = r->captured;
    else if (n->kind == N_CALL)
        v = evaluate_call(r, f, n);
    else if (n->kind == N_LIST || n->kind == N_TUPLE || n->kind == N_DICT)
        v = evaluate_list_or_dict(r, f, n);
    else
        v = evaluate_with_operand(r, f, n,
                                  accepts_undefined_operand(n)
                                      ? evaluate_allowing_undefined(r, f, n->a)
                                      : evaluate(r, f, n->a));
    r->m.depth--;
    return v;
}

/* Evaluates an expression. In a strict render an undefined result is an error, as with Jinja's
   StrictUndefined. */
static struct value evaluate(struct render *r, struct frame *f, const struct node *n)
{
    struct value v = evaluate_allowing_undefined(r, f, n);
    return v.kind == UNDEFINED && gm_jj_is_strict(&r->m) && n->kind != N_CHOICE &&
                   n->kind != N_CONSTANT
               ? gm_jj_defined_require(&r->m, v)
               : v;
}

/* ---- loops ---- */

/* Returns whether the loop has an item at `index`, running its `if` filter as far as needed. */
static bool loop_has_item(struct loop *loop, size_t index)
{
    struct render *r = loop->r;
    while (loop->kept.size <= index && loop->tested < loop->source.size) {
        struct frame *around = loop->frame;
        if (!around)
            gm_jj_refuse(&r->m, "looking ahead in a loop from outside its body");
        struct value item = gm_jj_item_at(loop->source, loop->tested++);
        struct frame *f = frame_open(r, around, loop->condition->scope);
        loop->frame = NULL;
        assign(r, f, loop->condition->a, item);
        if (loop->condition->a->kind == N_TUPLE) { /* Jinja repacks unpacked targets as a tuple. */
            item = gm_jj_to_list(&r->m, item);
            item.kind = TUPLE;
        }
        if (gm_jj_is_truthy(evaluate(r, f, loop->condition->b)))
            loop->kept =
                gm_jj_concatenate(&r->m, loop->kept, (struct value){.size = 1, .items = &item});
        loop->frame = around;
        frame_close(r, f);
    }
    return index < loop->kept.size;
}

struct value gm_jj_loop_attribute(struct machine *m, struct loop *loop, struct value name)
{
    size_t i = loop->index;
    gm_jj_steps_charge(m, 1);
    if (gm_jj_string_equals(name, "index0") || gm_jj_string_equals(name, "index"))
        return INT_OF(i + gm_jj_string_equals(name, "index"));
    if (gm_jj_string_equals(name, "first"))
        return BOOL_OF(i == 0);
    if (gm_jj_string_equals(name, "last"))
        return BOOL_OF(!loop_has_item(loop, i + 1));
    if (gm_jj_string_equals(name, "previtem"))
        return i > 0 ? gm_jj_item_at(loop->kept, i - 1) : NOTHING;
    if (gm_jj_string_equals(name, "nextitem"))
        return loop_has_item(loop, i + 1) ? gm_jj_item_at(loop->kept, i + 1) : NOTHING;
    if (gm_jj_string_equals(name, "depth0") || gm_jj_string_equals(name, "depth"))
        return INT_OF(gm_jj_string_equals(name, "depth"));
    bool whole = gm_jj_string_equals(name, "length");
    if (!whole && !gm_jj_string_equals(name, "revindex") && !gm_jj_string_equals(name, "revindex0"))
        return NOTHING;
    loop_has_item(loop, SIZE_MAX);
    return INT_OF(loop->kept.size - (whole ? 0 : i + gm_jj_string_equals(name, "revindex0")));
}

static enum flow execute_block(struct render *r, struct frame *around, const struct node *n)
{
    struct frame *f = frame_open(r, around, n->scope);
    enum flow flow = execute(r, f, n->b);
    frame_close(r, f);
    return flow;
}

static enum flow execute_for(struct render *r, struct frame *around, const struct node *n)
{
    struct value iterable = evaluate(r, around, n->a);
    struct value source = iterable.kind == RANGE ? iterable : gm_jj_items_partial(&r->m, iterable);
    struct value none = gm_jj_stack_take(&r->m, gm_jj_stack_mark(&r->m), LIST);
    struct loop *loop =
        NEW(&r->m, struct loop, .r = r, .condition = n->c, .frame = around, .source = source,
            .kept = n->c ? none : source, .tested = n->c ? 0 : source.size);
    enum flow flow = GO_ON;
    bool completed = false; /* Jinja runs `else` unless an iteration reached the end of the body. */
    for (size_t i = 0; flow != BREAK && loop_has_item(loop, i); i++) {
        struct frame *f = frame_open(r, around, n->b->scope);
        loop->index = i;
        assign(r, f, n->b->a, gm_jj_item_at(loop->kept, i));
        assign(r, f, n->b->c, (struct value){.kind = LOOP, .loop = loop});
        flow = execute(r, f, n->b->b);
        completed |= flow == GO_ON;
        frame_close(r, f);
    }
    loop->frame = NULL;
    if (iterable.kind == GENERATOR && flow != BREAK)
        iterable.generator->rest = none;
    return n->d && !completed ? execute_block(r, around, n->d) : GO_ON;
}

/* ---- statements ---- */

static enum flow execute_capture(struct render *r, struct frame *around, const struct node *n)
{
    struct frame *f = frame_open(r, around, n->scope);
    size_t mark = gm_jj_stack_mark(&r->m);
    r->open_captures++;
    enum flow flow = execute(r, f, n->b);
    r->open_captures--;
    r->captured = gm_jj_stack_take(&r->m, mark, STRING);
    if (flow == GO_ON && n->a)
        assign(r, around, n->a, evaluate(r, f, n->c));
    else if (flow == GO_ON)
        gm_jj_print(&r->m, gm_jj_string_require(&r->m, evaluate(r, f, n->c)));
    frame_close(r, f);
    return flow;
}

static void execute_generation(struct render *r, struct frame *f, const struct node *n)
{
    const struct gm_jinja_output *out = r->m.out;
    r->m.line = n->line;
    /* transformers would report wrong offsets for a block inside captured text. */
    if (out->generations && r->open_captures > 0)
        gm_jj_refuse(&r->m,
                     "a generation block inside a macro or a set, filter or generation block");
    size_t span[2] = {out->text->size_bytes + gm_jj_stack_mark(&r->m)};
    r->open_captures++;
    execute_block(r, f, n);
    r->open_captures--;
    span[1] = out->text->size_bytes + gm_jj_stack_mark(&r->m);
    gm_jj_steps_charge(&r->m, sizeof span);
    if (out->generations)
        gm_buf_append(out->generations, span, sizeof span);
}

static enum flow execute_one(struct render *r, struct frame *f, const struct node *n)
{
    switch (n->kind) {
    case N_PRINT:
        gm_jj_print(&r->m, evaluate(r, f, n->a));
        return GO_ON;
    case N_IF:
        for (const struct node *branch = n->a; branch; branch = branch->next)
            if (!branch->a ||
                gm_jj_is_truthy(gm_jj_check_condition(&r->m, evaluate(r, f, branch->a))))
                return execute(r, f, branch->b);
        return GO_ON;
    case N_FOR:
        return execute_for(r, f, n);
    case N_SET:
        assign(r, f, n->a, evaluate(r, f, n->b));
        return GO_ON;
    case N_CAPTURE:
        return execute_capture(r, f, n);
    case N_MACRO:
        assign(r, f, n->a, (struct value){.kind = MACRO, .macro = NEW(&r->m, struct macro, n, f)});
        return GO_ON;
    case N_GENERATION:
        execute_generation(r, f, n);
        return GO_ON;
    default:
        return n->kind == N_BREAK ? BREAK : CONTINUE;
    }
}

static enum flow execute(struct render *r, struct frame *f, const struct node *n)
{
    enum flow flow = GO_ON;
    gm_jj_depth_enter(&r->m);
    for (; n && flow == GO_ON; n = n->next)
        flow = execute_one(r, f, n);
    r->m.depth--;
    return flow;
}

/* ---- rendering a whole template ---- */

static void render(void *ctx)
{
    struct render *r = ctx;
    struct machine *m = &r->m;
    r->variables = gm_jj_variables_import(m, r->json);
    size_t spare_bytes = r->template->scope_count * sizeof(struct frame *);
    r->spare = memset(gm_jj_alloc(m, spare_bytes), 0, spare_bytes);
    execute_block(r, NULL, &r->template->root);
    m->line = 0;
    if (gm_jj_stack_mark(m) > 0)
        gm_buf_append(m->out->text, m->stack.data, m->stack.size_bytes);
    enum gm_status status = m->out->text->status;
    if (status == GM_OK && m->out->generations)
        status = m->out->generations->status;
    if (status != GM_OK)
        gm_jj_fail(m, status, "the template's output does not fit its buffer");
}

enum gm_status gm_jinja_render(const struct gm_jinja *template, const json_t *variables,
                               const struct gm_jinja_output *out, struct gm_error *err)
{
    struct render r = {.m = {.out = out}, .template = template, .json = variables};
    enum gm_status status = gm_jj_run_catching_errors(&r.m, render, &r, err);
    gm_buf_fini(&r.m.stack);
    gm_jj_free(r.m.blocks);
    return status;
}

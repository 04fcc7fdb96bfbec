/* The graph of a model exported from PyTorch is untrusted input. Every defect must give an error
   that names it, and never trigger an assertion. compare_exported.py checks what valid graphs
   compute. */
#include "gm_test.h"

#include "training/model/families/exported.h"
#include "training/model/programs/train_programs.h"

#define TAGGER GM_SOURCE_FOLDER "/tests/training/model/exported/tagger/graph.json"

/* A minimal valid graph. Its first values are the parameter w (0), the frozen f (1), the constant c
   (2), and the data fields a (3) and label (4). */
static const char plain[] =
    "{'model_type': 'gradmill-graph', 'version': 1, 'x': 'f32', 'y': 'u32',"
    " 'parameters': [['w', [4, 4]]], 'frozen': [['f', [4, 4]]], 'constants': [['c', [4, 4]]],"
    " 'fields': [['a', 'x', [4]], ['label', 'y', []]], 'loss': 9, 'count': 9,"
    " 'nodes': [['matmul', [3, 0], [0, 1, 0]], ['matmul', [5, 1], [0, 1, 0]],"
    "  ['matmul', [6, 2], [0, 1, 0]], ['dropout', [7], [0.5]], ['cross_entropy', [8, 4]]]}";

static json_t *json_of(const char *text)
{
    char copy[1024] = "";
    cr_assert_lt(strlen(text), sizeof copy);
    for (size_t i = 0; text[i] != '\0'; i++)
        copy[i] = (char)(text[i] == '\'' ? '"' : text[i]);
    json_t *value = json_loads(copy, JSON_DECODE_ANY, NULL);
    cr_assert_not_null(value, "%s", text);
    return value;
}

static enum gm_status graph_load(json_t *root, struct gm_model **out, struct gm_error *err)
{
    const struct gm_json doc = {.name = "graph.json", .text = "{}", .root = root};
    return gm_model_new(&doc, false, out, err);
}

/* Overrides the minimal graph's JSON fields with `fields`, which it frees, and expects this
   error. */
static void refusal_check(json_t *fields, enum gm_status status, const char *text)
{
    struct gm_model *model;
    struct gm_error err;
    json_t *root = json_of(plain);
    cr_assert_eq(json_object_update_new(root, fields), 0);
    cr_assert_eq(graph_load(root, &model, &err), status, "%s", text);
    cr_assert_not_null(strstr(err.text, text), "%s lacks %s", err.text, text);
    json_decref(root);
}

Test(exported, what_is_wrong_with_a_graph_is_named)
{
    static const struct {
        const char *fields;
        enum gm_status status;
        const char *text;
    } cases[] = {
        {"{'version': 4, 'more': 1}", GM_UNSUPPORTED, "update gradmill"},
        {"{'more': 1}", GM_INVALID, "more: unknown field"},
        {"{'parameters': []}", GM_INVALID, "parameters: expected a list of 1 to 1800"},
        {"{'frozen': [['w', [4, 4]]]}", GM_INVALID, "frozen[0]: the name \"w\" is taken"},
        {"{'frozen': [['seed', [4, 4]]]}", GM_INVALID, "the name \"seed\" is taken"},
        {"{'frozen': [['a\\nb', [4, 4]]]}", GM_INVALID, "name"},
        {"{'frozen': [['f', []]]}", GM_INVALID, "frozen[0]: expected an array of 1 to 8"},
        {"{'frozen': [['f', [4000000000, 4000000000]]]}", GM_LIMIT, "larger than 2^48"},
        {"{'fields': [['a', 'z', [4]]]}", GM_INVALID, "fields[0]: expected [name,"},
        {"{'fields': [['a', 'x', [65536, 65536]]]}", GM_LIMIT, "2^32 elements"},
        {"{'nodes': [['adamw', [0]]]}", GM_UNSUPPORTED, "may not have the operation \"adamw\""},
        {"{'nodes': [['relu', [5]]]}", GM_INVALID, "nodes[0], with 2 samples: expected one of"},
        {"{'nodes': [['relu', [-1]]]}", GM_INVALID, "expected one of the values 0 to 4"},
        {"{'nodes': [['relu', 3]]}", GM_INVALID, "expected [name, operands"},
        {"{'nodes': [['concat_cols', [3, 3, 3, 3, 3, 3, 3, 3, 3]]]}", GM_INVALID,
         "1 to 8 operands"},
        {"{'nodes': [['scale', [3]]]}", GM_INVALID, "1 attributes"},
        {"{'nodes': [['scale', [3], [1e39]]]}", GM_INVALID, "expected a finite f32"},
        {"{'nodes': [['scale', [3], [[1, 0, -2, 1]]]]}", GM_INVALID, "expected a finite f32"},
        {"{'nodes': [['fill', [], [0], [[1, -1]]]]}", GM_INVALID, "gives -1, expected a whole"},
        {"{'nodes': [['fill', [], [0], [1.5]]]}", GM_INVALID, "expected a whole number"},
        {"{'nodes': [['reshape', [3], [], [4]]]}", GM_INVALID, "reshape: x is f32 (2, 4)"},
        {"{'nodes': [['dropout', [3], [1]]]}", GM_INVALID, "p from 0 to below 1"},
        {"{'nodes': [['dropout', [4], [0.5]]]}", GM_INVALID, "dropout: expected an f32"},
        {"{'nodes': [['reciprocal_count', [4]]]}", GM_INVALID, "value 4 has no count"},
        {"{'loss': 10}", GM_INVALID, "loss: expected one of the values 0 to 9"},
        {"{'loss': 8}", GM_INVALID, "loss: expected a value that is f32 (1)"},
        {"{'count': 8}", GM_INVALID, "count: value 8 has no count"},
        {"{'logits': 8}", GM_INVALID, "or neither"},
        {"{'logits': 0, 'labels': 4}", GM_INVALID, "a u32 for each row"},
        {"{'nodes': [['relu_grad', [0, 0]], ['sum', [5]]], 'loss': 6, 'count': null}",
         GM_UNSUPPORTED, "relu_grad"},
        {"{'scores': 8}", GM_INVALID, "or neither"},
        {"{'scores': 8, 'targets': 4}", GM_INVALID, "an f32 for each f32 score"},
        {"{'evaluation': {'loss': 99}}", GM_INVALID, "loss: expected one of the values"},
        {"{'samples_min': 3, 'samples_max': 0}", GM_INVALID, "samples_max"},
        {"{'statistics': [[1, 0]]}", GM_INVALID, "expected [parameter, step]"},
        {"{'statistics': [[0, 99]]}", GM_INVALID, "statistics: expected one of the values"},
        {"{'statistics': [[0, 9]]}", GM_INVALID, "steps of their shapes"},
        {"{'masks': [2]}", GM_INVALID, "masks"},
        {"{'nodes': [['fill', [], [0], [['tokens', 0]]]]}", GM_INVALID, "a whole number"},
        {"{'nodes': [['fill', [], [0], [['^', 2, 2]]]]}", GM_INVALID, "a whole number"},
        {"{'nodes': [['fill', [], [0], [['min', 2, 'x']]]]}", GM_INVALID, "a whole number"},
        {"{'nodes': [['random_normal', [3], [], [2]]]}", GM_INVALID, "0 to 0 operands"},
        {"{'notes': [1]}", GM_INVALID, "notes: expected a list of texts"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        refusal_check(json_of(cases[i].fields), cases[i].status, cases[i].text);
}

Test(exported, lists_beyond_their_limits_are_refused)
{
    static const struct {
        const char *name;
        size_t most;
    } lists[] = {{"parameters", 1800}, {"frozen", 1800}, {"constants", 1799},
                 {"fields", 64},       {"nodes", 16384}, {"notes", 32}};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        json_t *list = json_array();
        for (size_t k = 0; k <= lists[i].most; k++)
            cr_assert_eq(json_array_append_new(list, json_null()), 0);
        refusal_check(json_pack("{s:o}", lists[i].name, list), GM_LIMIT, lists[i].name);
    }
}

Test(exported, int8_quantizes_frozen_weights_and_no_constant)
{
    struct gm_model *model;
    struct gm_program *program;
    json_t *root = json_of(plain);
    cr_assert_eq(graph_load(root, &model, NULL), GM_OK);
    json_decref(root);
    cr_assert_eq(gm_train_grad_program(model, 3, 0, &program, NULL), GM_OK);
    gm_program_profile_set(program, GM_PROFILE_INT8);
    uint32_t quantized = 0;
    for (uint32_t n = 0; n < program->node_count; n++) {
        const struct gm_node *node = &program->nodes[n];
        quantized += node->int8;
        cr_assert(!node->int8 || node->inputs[1] == gm_program_input_find(program, "f"));
    }
    /* The frozen weight is used once in the forward pass, and once in the backward pass. */
    cr_assert_eq(quantized, 2);
    gm_program_free(program);
    gm_model_free(model);
}

struct mutation {
    json_t *root, *values;
    unsigned accepted, refused;
};

static void mutant_try(struct mutation *m)
{
    struct gm_model *model;
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    enum gm_status status = graph_load(m->root, &model, &err);
    if (status == GM_OK)
        status = gm_train_grad_program(model, 3, 0, &program, &err);
    cr_assert(status == GM_OK || (status != GM_INTERNAL && err.text[0] != '\0'), "%s", err.text);
    *(status == GM_OK ? &m->accepted : &m->refused) += 1;
    gm_program_free(program);
    gm_model_free(model);
}

static void list_mutate(struct mutation *m, json_t *list)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *original = json_incref(json_array_get(list, i));
        list_mutate(m, original);
        for (size_t k = 0; k < json_array_size(m->values); k++) {
            cr_assert_eq(json_array_set(list, i, json_array_get(m->values, k)), 0);
            mutant_try(m);
        }
        cr_assert_eq(json_array_set_new(list, i, original), 0);
    }
}

/* Replaces each entry of a valid graph in turn, since a byte-level fuzzer seldom keeps a graph
   valid enough to reach its last nodes. */
Test(exported, any_entry_of_a_graph_may_be_anything)
{
    struct mutation m = {.root = json_load_file(TAGGER, 0, NULL),
                         .values =
                             json_of("[0, 1, 13, -1, 4294967295, 281474976710656, 1e300, null,"
                                     " 'mse', [], [0, 1], [13, 13]]")};
    const char *name;
    json_t *value;
    json_object_foreach(m.root, name, value) list_mutate(&m, value);
    cr_assert(m.accepted > 100 && m.refused > 3000, "%u and %u", m.accepted, m.refused);
    json_decref(m.values);
    json_decref(m.root);
}

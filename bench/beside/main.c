/* Matrix products on one device beside another, or beside cuBLAS:

     bench_beside FIRST [BESIDE] [--level NAME] [--profile NAME] [--tokens N] [--rounds N]
                  [--slice-ms N] [--only TEXT] [--squares-to N] [--beside-profile NAME]

   FIRST and BESIDE are devices as `gradmill devices` names them; BESIDE may be "cublas", which
   computes with CUBLAS_PEDANTIC_MATH. Without it the first is measured alone. --level is FIRST's.
   The products are squares up to --squares-to, and those of a step of GPT-2 124M over --tokens
   tokens; a line at the end says how long these take together, which a whole step is held to.

     bench_beside opencl cpu --tokens 1024 --squares-to 2048
     bench_beside cuda cublas --tokens 16384 --squares-to 8192
     bench_beside cuda cuda --profile tensor25/2 --beside-profile fast/1     beside cuBLASLt */
#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "table.h"

enum { PRODUCTS_MAX = 32, ARGUMENTS_MAX = 2 };

struct options {
    const char *sides[ARGUMENTS_MAX];
    int side_count;
    const char *level;
    const char *only;
    enum gm_profile profiles[ARGUMENTS_MAX];
    uint64_t tokens, rounds, slice_ms, squares_to;
};

static bool options_read(int argc, char **argv, struct options *o)
{
    *o = (struct options){.tokens = 4096, .rounds = 9, .slice_ms = 200, .squares_to = 4096};
    struct gm_error err = {0};
    bool two_profiles = false;
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : "";
        bool good = true;
        if (argv[i][0] != '-' && o->side_count < ARGUMENTS_MAX) {
            o->sides[o->side_count++] = argv[i];
            continue;
        }
        if (strcmp(argv[i], "--level") == 0)
            o->level = value;
        else if (strcmp(argv[i], "--only") == 0)
            o->only = value;
        else if (strcmp(argv[i], "--profile") == 0)
            good = gm_profile_find(value, &o->profiles[0]);
        else if (strcmp(argv[i], "--beside-profile") == 0)
            good = two_profiles = gm_profile_find(value, &o->profiles[1]);
        else if (strcmp(argv[i], "--tokens") == 0)
            good = gm_text_u64(argv[i], value, 1, 1 << 20, &o->tokens, &err) == GM_OK;
        else if (strcmp(argv[i], "--rounds") == 0)
            good = gm_text_u64(argv[i], value, 1, ROUNDS_MAX, &o->rounds, &err) == GM_OK;
        else if (strcmp(argv[i], "--slice-ms") == 0)
            good = gm_text_u64(argv[i], value, 1, 60000, &o->slice_ms, &err) == GM_OK;
        else if (strcmp(argv[i], "--squares-to") == 0)
            good = gm_text_u64(argv[i], value, 0, 1 << 16, &o->squares_to, &err) == GM_OK;
        else
            good = false;
        if (!good) {
            fprintf(stderr, "%s %s: not understood. %s\n", argv[i], value, err.text);
            return false;
        }
        i++;
    }
    if (!two_profiles)
        o->profiles[1] = o->profiles[0];
    if (o->side_count == 0)
        fprintf(stderr, "usage: bench_beside FIRST [BESIDE] [options]\n");
    return o->side_count > 0;
}

/* A layer of `in` to `out` features: forward, gradient of what came in, gradient of the weights. */
static uint32_t layer_add(struct product *out, uint32_t count, const char *const names[3],
                          uint64_t tokens, uint64_t in, uint64_t features, uint32_t per_step)
{
    out[count++] = (struct product){names[0], false, false, tokens, features, in, per_step};
    out[count++] = (struct product){names[1], false, true, tokens, in, features, per_step};
    out[count++] = (struct product){names[2], true, false, in, features, tokens, per_step};
    return count;
}

static uint32_t products_make(const struct options *o, struct product out[PRODUCTS_MAX])
{
    static const struct {
        const char *name;
        uint64_t size;
    } squares[] = {
        {"sq512", 512}, {"sq1024", 1024}, {"sq2048", 2048}, {"sq4096", 4096}, {"sq8192", 8192}};
    static const char *const names[4][3] = {{"qkv", "qkv_dx", "qkv_dw"},
                                            {"out", "out_dx", "out_dw"},
                                            {"up", "up_dx", "up_dw"},
                                            {"down", "down_dx", "down_dw"}};
    static const uint64_t sizes[4][2] = {{768, 2304}, {768, 768}, {768, 3072}, {3072, 768}};
    enum { LAYERS = 12, WIDTH = 768, VOCAB = 50257 };
    uint32_t count = 0;
    for (size_t i = 0; i < sizeof squares / sizeof *squares; i++) {
        uint64_t n = squares[i].size;
        if (n <= o->squares_to)
            out[count++] = (struct product){squares[i].name, false, false, n, n, n, 0};
    }
    for (int i = 0; i < 4; i++)
        count = layer_add(out, count, names[i], o->tokens, sizes[i][0], sizes[i][1], LAYERS);
    /* The head is the table of tokens, (VOCAB, WIDTH), turned. */
    out[count++] = (struct product){"head", false, true, o->tokens, VOCAB, WIDTH, 1};
    out[count++] = (struct product){"head_dx", false, false, o->tokens, WIDTH, VOCAB, 1};
    out[count++] = (struct product){"head_dw", true, false, VOCAB, WIDTH, o->tokens, 1};
    return count;
}

static uint32_t products_choose(const struct options *o, struct product *out)
{
    const uint32_t count = products_make(o, out);
    uint32_t chosen = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (o->only == NULL || strstr(out[i].name, o->only) != NULL)
            out[chosen++] = out[i];
    }
    return chosen;
}

static enum gm_status side_open(const struct options *o, int which, struct side **out,
                                struct gm_error *err)
{
    if (strcmp(o->sides[which], "cublas") == 0)
        return side_cublas_open(out, err);
    return side_device_open(o->sides[which], which == 0 ? o->level : NULL, o->profiles[which], out,
                            err);
}

static enum gm_status run(const struct options *o, struct contest *contest, struct gm_error *err)
{
    struct product products[PRODUCTS_MAX];
    struct sums sums = {0};
    const uint32_t count = products_choose(o, products);
    if (count == 0)
        return gm_error_set(err, GM_USAGE, "--only: no matmul has \"%s\" in its name", o->only);
    for (int i = 0; i < o->side_count; i++)
        GM_TRY(side_open(o, i, &contest->sides[i], err));
    const bool alike = o->profiles[0] == o->profiles[1];
    contest->same_bits = o->side_count == 2 && alike && gm_profile_is_exact(o->profiles[0]) &&
                         strcmp(o->sides[0], "cublas") != 0 && strcmp(o->sides[1], "cublas") != 0;
    printf("%s%s%s\n", gm_profile_name(o->profiles[0]), alike ? "" : " beside ",
           alike ? "" : gm_profile_name(o->profiles[1]));
    table_head(contest);
    for (uint32_t i = 0; i < count; i++)
        GM_TRY(table_row(contest, &products[i], &sums, err));
    table_foot(contest, &sums, o->tokens);
    return sums.differing == 0 ? GM_OK
                               : gm_error_set(err, GM_UNAVAILABLE, "the two give different bits");
}

int main(int argc, char **argv)
{
    struct options options;
    struct gm_error err = {0};
    if (!options_read(argc, argv, &options))
        return gm_status_exit_code(GM_USAGE);
    struct contest contest = {.rounds = (uint32_t)options.rounds,
                              .slice_s = (double)options.slice_ms * 1e-3};
    enum gm_status status = run(&options, &contest, &err);
    for (int i = 0; i < 2; i++) {
        if (contest.sides[i] != NULL)
            contest.sides[i]->ops->close(contest.sides[i]);
    }
    if (status != GM_OK)
        fprintf(stderr, "bench_beside: %s\n", err.text);
    return gm_status_exit_code(status);
}

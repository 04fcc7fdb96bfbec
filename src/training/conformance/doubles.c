#include "training/conformance/doubles.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/quant.h"

double gm_tensor_element(const struct gm_tensor *tensor, uint64_t i)
{
    float wide;
    if (gm_dtype_is_quant(tensor->desc.dtype)) {
        uint16_t half;
        gm_quant_decode(tensor->desc.dtype, tensor->data, i, 1, &half);
        gm_halves_widen(GM_DTYPE_BF16, &half, 1, &wide);
        return (double)wide;
    }
    if (gm_dtype_is_half(tensor->desc.dtype)) {
        gm_halves_widen(tensor->desc.dtype, (const uint16_t *)tensor->data + i, 1, &wide);
        return (double)wide;
    }
    return tensor->desc.dtype == GM_DTYPE_F32 ? (double)((const float *)tensor->data)[i]
                                              : (double)((const uint32_t *)tensor->data)[i];
}

static bool room_make(struct gm_doubles *d, const struct gm_case *c)
{
    bool made = true;
    for (uint32_t i = 0; i < c->input_count; i++) {
        d->in[i] = gm_mem_new((size_t)gm_tensor_count(&c->inputs[i].desc), sizeof(double));
        made = made && d->in[i] != NULL;
    }
    for (uint32_t j = 0; j < c->output_count; j++) {
        d->out[j] = gm_mem_new((size_t)gm_tensor_count(gm_case_output_desc(c, j)), sizeof(double));
        made = made && d->out[j] != NULL;
    }
    return made;
}

enum gm_status gm_doubles_init(struct gm_doubles *d, const struct gm_case *c, struct gm_error *err)
{
    memset(d, 0, sizeof *d);
    if (!room_make(d, c))
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a case in double precision");
    for (uint32_t i = 0; i < c->input_count; i++) {
        uint64_t count = gm_tensor_count(&c->inputs[i].desc);
        for (uint64_t k = 0; k < count; k++)
            d->in[i][k] = gm_tensor_element(&c->inputs[i], k);
    }
    return GM_OK;
}

void gm_doubles_fini(struct gm_doubles *d)
{
    for (uint32_t i = 0; i < GM_OP_INPUTS_MAX; i++)
        gm_mem_free(d->in[i]);
    for (uint32_t j = 0; j < GM_OP_OUTPUTS_MAX; j++)
        gm_mem_free(d->out[j]);
}

static uint32_t word_of(const struct gm_tensor *tensor, uint64_t i)
{
    return ((const uint32_t *)tensor->data)[i];
}

/* What stands where `result->want` is shown: the nearest f32, or the whole number. */
static uint32_t word_from(double value, bool whole)
{
    uint32_t word = (uint32_t)(whole ? value : 0);
    float rounded = (float)value;
    if (!whole)
        memcpy(&word, &rounded, sizeof word);
    return word;
}

static double greatest_of(const double *x, uint64_t count)
{
    double greatest = 0;
    for (uint64_t i = 0; i < count; i++)
        greatest = fmax(greatest, fabs(x[i]));
    return greatest;
}

static double terms_scale(const struct gm_case *c, const struct gm_doubles *d, uint64_t out_count)
{
    double greatest = 0;
    for (uint32_t i = 0; i < c->input_count; i++) {
        if (c->inputs[i].desc.dtype != GM_DTYPE_U32)
            greatest = fmax(greatest, greatest_of(d->in[i], gm_tensor_count(&c->inputs[i].desc)));
    }
    uint64_t in_count = c->input_count == 0 ? 0 : gm_tensor_count(&c->inputs[0].desc);
    return in_count > out_count ? greatest * sqrt((double)in_count / (double)out_count) : greatest;
}

static void compare_output(struct gm_conformance_result *result, const struct gm_tensor *got,
                           const double *exact, uint32_t j, double tolerance, double room)
{
    uint64_t count = gm_tensor_count(&got->desc);
    bool whole = got->desc.dtype != GM_DTYPE_F32;
    result->values += count;
    for (uint64_t i = 0; i < count; i++) {
        double want = tolerance == 0 && !whole ? (double)(float)exact[i] : exact[i];
        if (fabs(gm_tensor_element(got, i) - want) <= (whole ? 0 : room))
            continue;
        if (result->values_differing++ > 0)
            continue;
        (void)snprintf(result->output, sizeof result->output, "%u", j);
        result->element = i;
        result->got = word_of(got, i);
        result->want = word_from(exact[i], whole);
        result->bound = room;
    }
}

void gm_doubles_compare(struct gm_conformance_result *result, const struct gm_case *c,
                        const struct gm_doubles *d, double tolerance, enum gm_doubles_scale scale)
{
    for (uint32_t j = 0; j < c->output_count; j++) {
        uint64_t count = gm_tensor_count(&c->outputs[j].desc);
        double of = greatest_of(d->out[j], count);
        if (scale == GM_DOUBLES_TERMS)
            of = fmax(of, terms_scale(c, d, count));
        compare_output(result, &c->outputs[j], d->out[j], j, tolerance, tolerance * of);
    }
}

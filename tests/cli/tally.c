#include "tally.h"

#include "foundations/trust/blake3/blake3.h"
#include "gm_test.h"

enum { PROGRAMS_MAX = 64, SETS_MAX = 1024, PLACES_MAX = 4096 };

static struct {
    struct gm_device *device;
    const struct gm_device_ops *own;
    struct gm_device_ops ops;
    struct tally count;
    const struct gm_prepared *programs[PROGRAMS_MAX];
    const struct gm_program *texts[PROGRAMS_MAX];
    size_t program_count;
    struct gm_hash sets[SETS_MAX];
    size_t set_count;
} the;

static enum gm_status counted_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                         struct gm_buffer **out, struct gm_error *err)
{
    the.count.buffers++;
    return the.own->buffer_new(device, size_bytes, out, err);
}

static enum gm_status noted_prepare(struct gm_device *device, const struct gm_plan *plan,
                                    enum gm_profile profile, struct gm_buffer *workspace,
                                    struct gm_prepared **out, struct gm_error *err)
{
    GM_TRY(the.own->prepare(device, plan, profile, workspace, out, err));
    cr_assert_lt(the.program_count, PROGRAMS_MAX);
    the.programs[the.program_count] = *out;
    the.texts[the.program_count++] = plan->program;
    return GM_OK;
}

static const struct gm_program *program_of(const struct gm_prepared *prepared)
{
    for (size_t i = the.program_count; i-- > 0;) {
        if (the.programs[i] == prepared)
            return the.texts[i];
    }
    cr_assert(false, "a program that was not prepared");
    return NULL;
}

static void set_note(const struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                     struct gm_buffer *const *outputs)
{
    static const void *places[PLACES_MAX];
    const struct gm_program *program = program_of(prepared);
    size_t count = 0;
    cr_assert_lt(program->input_count + program->output_count, PLACES_MAX);
    places[count++] = prepared;
    for (uint32_t i = 0; i < program->input_count; i++)
        places[count++] = inputs[i];
    for (uint32_t i = 0; i < program->output_count; i++)
        places[count++] = outputs[i];
    struct gm_hash set = gm_blake3(places, count * sizeof *places);
    for (size_t i = 0; i < the.set_count; i++) {
        if (gm_hash_equal(&the.sets[i], &set))
            return;
    }
    cr_assert_lt(the.set_count, SETS_MAX);
    the.sets[the.set_count++] = set;
    the.count.new_sets++;
}

static enum gm_status noted_run(struct gm_prepared *prepared, struct gm_buffer *const *inputs,
                                struct gm_buffer *const *outputs, struct gm_error *err)
{
    the.count.runs++;
    set_note(prepared, inputs, outputs);
    return the.own->run(prepared, inputs, outputs, err);
}

void tally_start(struct gm_device *device)
{
    cr_assert_null(the.device);
    the.device = device;
    the.own = device->ops;
    the.ops = *device->ops;
    the.ops.buffer_new = counted_buffer_new;
    the.ops.prepare = noted_prepare;
    the.ops.run = noted_run;
    the.count = (struct tally){0};
    the.program_count = the.set_count = 0;
    device->ops = &the.ops;
}

struct tally tally_now(void)
{
    return the.count;
}

void tally_stop(void)
{
    the.device->ops = the.own;
    the.device = NULL;
}

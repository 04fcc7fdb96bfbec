/* Fuzzes the graph of a model exported from PyTorch, from parsing to the programs that workers
   would get. */
#include "again.h"
#include "training/model/families/exported.h"
#include "training/model/programs/train_programs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

/* Building the loss program may fail, since a graph may only work for a batch of two. But a program
   that is built must be decodable by peers. */
static void program_try(const struct gm_model *model, enum gm_loss_outputs outputs, uint64_t batch)
{
    struct gm_error err = {0};
    struct gm_program *program = NULL, *decoded = NULL;
    struct gm_buf bytes;
    enum gm_status status = gm_train_loss_program(model, NULL, outputs, batch, 0, &program, &err);
    if (status != GM_OK) {
        fuzz_refused(status, &err);
        return;
    }
    assert(program->output_count == 2 + (outputs == GM_LOSS_ALONE ? 0 : model->param_count));
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    status = gm_program_encode(program, &bytes);
    if (status == GM_OK)
        status = gm_program_decode(gm_buf_view(&bytes), &decoded, &err);
    assert(status == GM_OK || status == GM_LIMIT);
    gm_buf_fini(&bytes);
    gm_program_free(decoded);
    gm_program_free(program);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_error err = {0};
    struct gm_json *doc = NULL;
    struct gm_model *model = NULL;
    enum gm_status status =
        gm_json_parse("graph.json", (struct gm_bytes){data, size_bytes}, &doc, &err);
    if (status == GM_OK)
        status = gm_model_new(doc, false, &model, &err);
    gm_json_free(doc); /* The model must not keep pointers into the JSON document. */
    if (status != GM_OK)
        fuzz_refused(status, &err);
    for (uint64_t batch = 1; model != NULL && gm_exported_of(model) != NULL && batch <= 3;
         batch++) {
        program_try(model, GM_LOSS_WITH_GRADIENTS, batch);
        program_try(model, GM_LOSS_ALONE, batch);
    }
    gm_model_free(model);
    return 0;
}

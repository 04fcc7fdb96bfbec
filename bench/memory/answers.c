/* bench_answers measures the host's time and memory for preparing the answer to an audit, for Llama
   3.1 8B with an adapter. The tensors are dummies from one buffer, so the time excludes the GPU and
   the bus. */
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

#include "../../tests/backends/common/shapes.h"
#include "backends/common/tap.h"
#include "verification/proof/answer/answer.h"
#include "verification/proof/answer/answer_open.h"

enum { DRAWS = 3, SAMPLES = 8, PIECE_BYTES = 1 << 20, BAND_BYTES_MAX = 16 << 20 };

static enum gm_status fake_values_feed(void *ctx, const struct gm_tap *tap, struct gm_error *err)
{
    static uint8_t data[BAND_BYTES_MAX];
    const struct gm_audit_needs *needs = ctx;
    memset(data, 1, sizeof data);
    for (uint32_t i = 0; i < needs->count; i++) {
        const struct gm_tile_layout *layout = &needs->needs[i].layout;
        const uint64_t band = layout->tiled ? GM_TILE_SIDE * layout->row_size_bytes : 1;
        const uint64_t step = band > PIECE_BYTES ? band : PIECE_BYTES / band * band;
        for (uint64_t at = 0; at < layout->data_bytes; at += step) {
            const uint64_t left = layout->data_bytes - at;
            const struct gm_tap_piece piece = {
                0, needs->needs[i].value, at, {data, left < step ? left : step}};
            GM_TRY(tap->take(tap->ctx, &piece, err));
        }
    }
    return GM_OK;
}

static enum gm_status row_print(const struct gm_program *program, uint64_t seq, uint8_t nonce,
                                struct gm_error *err)
{
    const struct gm_challenge_token challenge = {.samples = SAMPLES,
                                                 .kind = GM_CHALLENGE_TILES,
                                                 .draw = GM_CHALLENGE_BY_OUTPUTS,
                                                 .nonce = {nonce}};
    const struct gm_task task = {.iterations = 1};
    const struct gm_attestation attestation = {0};
    const struct gm_audit_case audit = {
        .program = program, .task = &task, .attestation = &attestation, .challenge = &challenge};
    struct gm_answer_shape shape;
    struct rusage usage = {0};
    double read_bytes = 0;
    GM_TRY(gm_answer_shape_init(&shape, &audit, err));
    for (uint32_t i = 0; i < shape.needs.count; i++)
        read_bytes += (double)shape.needs.needs[i].layout.data_bytes;
    const clock_t start = clock();
    const enum gm_status status = gm_answer_open(
        &shape.needs, &(struct gm_audit_values){&shape.needs, fake_values_feed}, err);
    (void)getrusage(RUSAGE_SELF, &usage);
    (void)printf("| %u | %u | %.1f | %.0f | %.1f | %.0f |\n", (unsigned)seq, shape.needs.count,
                 read_bytes / 1e9, (double)gm_answer_size(&shape) / 1e6,
                 (double)(clock() - start) / CLOCKS_PER_SEC, (double)usage.ru_maxrss * 1024 / 1e6);
    gm_answer_close(&shape.needs);
    gm_answer_shape_fini(&shape);
    return status;
}

int main(void)
{
    struct gm_error err = {.text = ""};
    enum gm_status status = GM_OK;
    (void)printf("| tokens | values | GB read | answer, MB | CPU s | peak RSS so far, MB |\n");
    for (uint64_t seq = 2048; seq <= 8192 && status == GM_OK; seq *= 4) {
        struct gm_program *program =
            shape_program(&(struct shape){shape_llama_8b, 1, seq, 16, GM_DTYPE_BF16});
        for (uint8_t nonce = 0; nonce < DRAWS && status == GM_OK; nonce++)
            status = row_print(program, seq, nonce, &err);
        gm_program_free(program);
    }
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return gm_status_exit_code(status);
}

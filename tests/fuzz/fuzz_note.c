/* Fuzzes the transparency log's signed notes, checkpoints and verifier keys. It uses the keys of
   tests/foundations/tlog/test_note.c, which signed the seed input. */
#include <stdint.h>
#include <string.h>

#include "again.h"
#include "foundations/tlog/checkpoint.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct gm_vkey log, other;
    struct gm_checkpoint checkpoint;
    struct gm_error err = {.text = ""};
    char line[GM_VKEY_TEXT_SIZE] = "", again[GM_VKEY_TEXT_SIZE];
    enum gm_status status = gm_vkey_parse(
        &log, "log.example.org/gradwork+a7049bad+AddamAGCsQq31Uv+08lkBzoO4XLz2qYjJa8CGmj3B1Ea",
        NULL);
    assert(status == GM_OK);
    status = gm_checkpoint_open(&checkpoint, (struct gm_bytes){data, size_bytes}, &log, &err);
    if (status != GM_OK)
        fuzz_refused(status, &err);

    if (size_bytes > 0)
        memcpy(line, data, size_bytes < sizeof line ? size_bytes : sizeof line - 1);
    if (gm_vkey_parse(&other, line, NULL) == GM_OK)
        assert(strcmp(gm_vkey_text(again, &other), line) == 0);
    return 0;
}

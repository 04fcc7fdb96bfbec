/* record_tokens MODEL_FOLDER TEMPLATE sft|dpo: for each line of JSON on standard input prints
   {"ids": [[...]], "mask": [[...]]}, with two lists each for a pair, or {"error": "..."}. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "training/data/text/text_record.h"

static void tokens_append(const struct gm_sample_tokens *tokens, json_t *result)
{
    json_t *ids = json_array(), *mask = json_array();
    for (size_t i = 0; i < tokens->learned.size_bytes; i++) {
        (void)json_array_append_new(ids, json_integer(gm_load_u32(tokens->ids.data + 4 * i)));
        (void)json_array_append_new(mask, json_integer(tokens->learned.data[i]));
    }
    (void)json_array_append_new(json_object_get(result, "ids"), ids);
    (void)json_array_append_new(json_object_get(result, "mask"), mask);
}

static void record_line_encode_print(struct gm_record_reader *reader, const char *line)
{
    struct gm_error err = {0};
    const struct gm_text_record *out;
    json_t *record = json_loads(line, 0, NULL), *result;
    if (gm_record_reader_encode(reader, record, &out, &err) == GM_OK) {
        result = json_pack("{s:[],s:[]}", "ids", "mask");
        tokens_append(&out->tokens, result);
        if (out->kind == GM_RECORD_PAIR)
            tokens_append(&out->rejected, result);
    } else {
        result = json_pack("{s:s}", "error", err.text);
    }
    (void)json_dumpf(result, stdout, JSON_COMPACT);
    (void)printf("\n");
    json_decref(result);
    json_decref(record);
}

int main(int argc, char **argv)
{
    struct gm_error err = {.text = "expected MODEL_FOLDER TEMPLATE sft|dpo"};
    struct gm_model_files model;
    struct gm_record_reader *reader;
    char *line = NULL;
    size_t room = 0;
    if (argc != 4 || gm_model_files_open_adapted(argv[1], NULL, argv[2], &model, &err) != GM_OK) {
        (void)fprintf(stderr, "record_tokens: %s\n", err.text);
        return 2;
    }
    const struct gm_record_options options = {.model = &model,
                                              .preference = strcmp(argv[3], "dpo") == 0};
    const enum gm_status status = gm_record_reader_new(&options, &reader, &err);
    while (status == GM_OK && getline(&line, &room, stdin) > 0)
        record_line_encode_print(reader, line);
    free(line);
    gm_record_reader_free(reader);
    gm_model_files_close(&model);
    return status != GM_OK;
}

/* Training and generation through the public header. Runs in the root of the sources. */
#include <dirent.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <gradmill.h>

#include "gm_test.h"

#define OPTIONS(...) ((const char *[]){__VA_ARGS__, NULL})

enum { STEPS = 6, TEXT_SIZE = 4096, HASH_SIZE = 65 };

static char folder[] = "/tmp/gradmill-test-XXXXXX";

static void file_write(const char *path, const char *text, int times)
{
    FILE *file = fopen(path, "w");
    cr_assert_not_null(file);
    for (int i = 0; i < times; i++)
        (void)fputs(text, file);
    cr_assert_eq(fclose(file), 0);
}

static void tree_remove(const char *path) /* NOLINT(misc-no-recursion) */
{
    DIR *dir = unlink(path) == 0 ? NULL : opendir(path);
    if (dir == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        char child[TEXT_SIZE];
        (void)snprintf(child, sizeof child, "%s/%s", path, entry->d_name);
        if (entry->d_name[0] != '.')
            tree_remove(child);
    }
    (void)closedir(dir);
    (void)rmdir(path);
}

static int entry_count(const char *path)
{
    int count = 0;
    DIR *dir = opendir(path);
    cr_assert_not_null(dir);
    while (readdir(dir) != NULL)
        count++;
    (void)closedir(dir);
    return count;
}

/* Goes to a new folder with job.json, for a tiny Llama, and chat.json, for an adapter of it. */
static void folder_enter(void)
{
    char *tokenizer = realpath("tests/foundations/text/gpt2.json", NULL);
    cr_assert_not_null(tokenizer);
    cr_assert_not_null(mkdtemp(folder));
    cr_assert_eq(chdir(folder), 0);
    cr_assert_eq(symlink(tokenizer, "gpt2.json"), 0);
    free(tokenizer);
    cr_assert_eq(setenv("GRADMILL_THREADS", "1", 1), 0);
    file_write("config.json",
               "{\"model_type\": \"llama\", \"vocab_size\": 379, \"max_position_embeddings\": 256,"
               "\"hidden_size\": 16, \"intermediate_size\": 32, \"num_hidden_layers\": 1,"
               "\"num_attention_heads\": 2, \"initializer_range\": 0.2}",
               1);
    file_write("text.txt", "The quick brown fox jumps over the lazy dog.\n", 20);
    file_write("job.json",
               "{\"version\": 1, \"name\": \"t\", \"model\": {\"config\": \"config.json\"},"
               "\"data\": {\"kind\": \"bytes\", \"path\": \"text.txt\", \"validation\": 0.1},"
               "\"train\": {\"optimizer\": {\"name\": \"adamw\", \"lr\": 0.01}, \"steps\": 6,"
               "\"batch\": 2, \"seq\": 16, \"eval_every\": 2, \"save_every\": 4}}",
               1);
    file_write("chats.jsonl",
               "{\"messages\": [{\"role\": \"user\", \"content\": \"Hi\"},"
               "{\"role\": \"assistant\", \"content\": \"Hello\"}]}\n",
               12);
    file_write("chat.json",
               "{\"version\": 1, \"name\": \"t\", \"model\": {\"base\": \"base\"}, \"adapter\": "
               "{\"rank\": 2},"
               "\"data\": {\"path\": \"chats.jsonl\"},"
               "\"train\": {\"steps\": 3, \"batch\": 2, \"seq\": 32}}",
               1);
}

/* A library context, and what its events have reported. */
struct watch {
    gradmill_context *context;
    /* The call is cancelled at the `cancel_count`th event of this name. */
    const char *cancel_event;
    int cancel_count;
    gradmill_model *model; /* Each "token" event calls into this model again, to test re-entry. */
    int steps, evaluations, checkpoint_step, tokens, busy;
    char text[TEXT_SIZE], prompt_hex[TEXT_SIZE];
};

static void event_note(void *user, const gradmill_record *event)
{
    struct watch *watch = user;
    const char *kind = gradmill_record_text(event, "event");
    const size_t length = strlen(watch->text);
    if (strcmp(kind, "step") == 0 && gradmill_record_number(event, "grad_norm") > 0)
        watch->steps++;
    watch->evaluations += strcmp(kind, "evaluation") == 0;
    if (strcmp(kind, "checkpoint") == 0 && access(gradmill_record_text(event, "path"), F_OK) == 0)
        watch->checkpoint_step = (int)gradmill_record_number(event, "step");
    if (strcmp(kind, "prompt") == 0)
        (void)snprintf(watch->prompt_hex, TEXT_SIZE, "%s", gradmill_record_text(event, "bytes"));
    if (strcmp(kind, "token") == 0) {
        gradmill_context *other = gradmill_context_new(NULL, NULL);
        watch->tokens += !isnan(gradmill_record_number(event, "id"));
        (void)snprintf(watch->text + length, TEXT_SIZE - length, "%s",
                       gradmill_record_text(event, "text"));
        watch->busy += gradmill_model_generate(other, watch->model, "a", NULL) == GRADMILL_BUSY;
        gradmill_context_free(other);
    }
    if (watch->cancel_event != NULL && strcmp(kind, watch->cancel_event) == 0 &&
        --watch->cancel_count == 0)
        gradmill_context_cancel(watch->context);
}

static gradmill_context *watch_context_reset(struct watch *watch, const char *cancel_event,
                                             int cancel_count)
{
    gradmill_context_free(watch->context);
    *watch = (struct watch){
        .cancel_event = cancel_event, .cancel_count = cancel_count, .model = watch->model};
    watch->context = gradmill_context_new(event_note, watch);
    return watch->context;
}

static void watch_end(struct watch *watch)
{
    gradmill_model_close(watch->model);
    gradmill_context_free(watch->context);
    tree_remove(folder);
}

static const char *text_of(const struct watch *watch, const char *path)
{
    return gradmill_record_text(gradmill_context_result(watch->context), path);
}

static double number_of(const struct watch *watch, const char *path)
{
    return gradmill_record_number(gradmill_context_result(watch->context), path);
}

static void success_expect(const struct watch *watch, gradmill_status status)
{
    cr_assert_eq(status, GRADMILL_OK, "%s", gradmill_context_error(watch->context));
}

/* Trains job.json into base/, and gives it a tokenizer and a chat template. */
static void base_make(struct watch *watch)
{
    folder_enter();
    success_expect(watch, gradmill_train(watch_context_reset(watch, NULL, 0), "job.json",
                                         OPTIONS("out=base")));
    cr_assert_eq(symlink("../gpt2.json", "base/tokenizer.json"), 0);
    file_write("base/tokenizer_config.json", "{\"eos_token\": \"<|im_end|>\"}", 1);
    file_write(
        "base/chat_template.jinja",
        "{% for t in tools or [] %}{{ t.function.name }};{% endfor %}"
        "{% for m in messages %}<|im_start|>{{ m.role }}:{{ m.content }}"
        "{% for c in m.tool_calls or [] %}{{ c.function.arguments.x }}{% endfor %}"
        "<|im_end|>{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant:{% endif %}",
        1);
}

/* ---- training ---- */

Test(local, a_cancelled_run_resumes_to_the_same_hash_and_leaves_nothing_open)
{
    struct watch watch = {0};
    char hash[HASH_SIZE];
    base_make(&watch);
    (void)snprintf(hash, sizeof hash, "%s", text_of(&watch, "params"));
    cr_assert_eq(strlen(hash), HASH_SIZE - 1);
    cr_assert(watch.steps == STEPS && watch.evaluations == 4 && watch.checkpoint_step == 4);
    cr_assert_lt(number_of(&watch, "loss_last"), number_of(&watch, "loss_first"));
    const int descriptors = entry_count("/proc/self/fd");

    gradmill_context *context = watch_context_reset(&watch, "step", 3);
    cr_assert_eq(gradmill_train(context, "job.json", OPTIONS("out=b")), GRADMILL_CANCELLED);
    cr_assert(number_of(&watch, "step") == 3 && watch.checkpoint_step == 3);
    context = watch_context_reset(&watch, NULL, 0);
    cr_assert_eq(gradmill_train(context, "job.json", OPTIONS("out=b")), GRADMILL_EXISTS);
    success_expect(&watch, gradmill_train(context, "job.json", OPTIONS("out=b", "resume")));
    cr_assert_eq(watch.steps, STEPS - 3);
    cr_assert_str_eq(text_of(&watch, "params"), hash);
    cr_assert_eq(entry_count("/proc/self/fd"), descriptors);
    watch_end(&watch);
}

Test(local, a_cancel_while_the_weights_are_read_keeps_the_checkpoint)
{
    struct watch watch = {0};
    char hash[HASH_SIZE];
    const char *const *options = OPTIONS("out=b", "resume");
    base_make(&watch);
    success_expect(&watch, gradmill_train(watch.context, "chat.json", OPTIONS("out=a")));
    (void)snprintf(hash, sizeof hash, "%s", text_of(&watch, "params"));
    cr_assert_str_eq(text_of(&watch, "weights"), "adapter_model.safetensors");
    cr_assert_eq(gradmill_train(watch_context_reset(&watch, "step", 1), "chat.json", options),
                 GRADMILL_CANCELLED);
    cr_assert_eq(gradmill_train(watch_context_reset(&watch, "log", 1), "chat.json", options),
                 GRADMILL_CANCELLED);
    cr_assert_eq(watch.steps, 0);
    success_expect(&watch,
                   gradmill_train(watch_context_reset(&watch, NULL, 0), "chat.json", options));
    cr_assert_eq(watch.steps, 2);
    cr_assert_str_eq(text_of(&watch, "params"), hash);
    watch_end(&watch);
}

struct run {
    const char *out, *seed;
    char hash[HASH_SIZE];
};

static void *run_main(void *arg)
{
    struct run *run = arg;
    gradmill_context *context = gradmill_context_new(NULL, NULL);
    if (gradmill_train(context, "job.json", OPTIONS(run->out, run->seed, "threads=2")) ==
        GRADMILL_OK)
        (void)snprintf(run->hash, HASH_SIZE, "%s",
                       gradmill_record_text(gradmill_context_result(context), "params"));
    gradmill_context_free(context);
    return NULL;
}

Test(local, two_threads_train_to_the_hashes_that_they_have_alone)
{
    struct run alone[] = {{"out=a", "set=train.seed=1", ""}, {"out=b", "set=train.seed=2", ""}};
    struct run both[] = {{"out=c", "set=train.seed=1", ""}, {"out=d", "set=train.seed=2", ""}};
    pthread_t threads[2];
    folder_enter();
    for (int i = 0; i < 2; i++)
        cr_assert_eq(pthread_create(&threads[i], NULL, run_main, &both[i]), 0);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(pthread_join(threads[i], NULL), 0);
    for (int i = 0; i < 2; i++) {
        (void)run_main(&alone[i]);
        cr_assert_str_eq(both[i].hash, alone[i].hash);
    }
    cr_assert_neq(strcmp(both[0].hash, both[1].hash), 0);
    tree_remove(folder);
}

Test(local, a_dry_run_counts_or_names_the_faulty_line)
{
    struct watch watch = {0};
    base_make(&watch);
    gradmill_context *context = watch_context_reset(&watch, NULL, 0);
    success_expect(&watch, gradmill_train(context, "chat.json", OPTIONS("dry-run")));
    cr_assert(number_of(&watch, "steps") == 3 && number_of(&watch, "tokens") == 3 * 2 * 32);
    cr_assert(number_of(&watch, "data.documents") == 12 && watch.steps == 0);
    cr_assert_lt(number_of(&watch, "data_targets"), number_of(&watch, "data_tokens"));
    cr_assert_str_eq(text_of(&watch, "data.samples.0.spans.1.text"), "Hello<|im_end|>");
    cr_assert_eq(gradmill_train(context, "chat.json", OPTIONS("dry-run", "memory=1KiB")),
                 GRADMILL_LIMIT);
    cr_assert(number_of(&watch, "fits") == 0);
    file_write("chats.jsonl", "{\"text\": \"a\"}\n{\"messages\": [{\"content\": \"a\"}]}\n", 1);
    cr_assert_eq(gradmill_train(context, "chat.json", OPTIONS("dry-run")), GRADMILL_INVALID);
    cr_assert_not_null(strstr(gradmill_context_error(context), "chats.jsonl:2"), "%s",
                       gradmill_context_error(context));
    watch_end(&watch);
}

/* ---- generation ---- */

static void model_make(struct watch *watch)
{
    base_make(watch);
    success_expect(
        watch, gradmill_model_open(watch->context, "base", OPTIONS("window=100"), &watch->model));
    cr_assert(number_of(watch, "window") == 100 && number_of(watch, "chat") == 1);
}

Test(local, a_text_depends_on_its_call_alone_and_can_be_cancelled)
{
    struct watch watch = {0};
    char first[TEXT_SIZE];
    const char *const *options = OPTIONS("tokens=60", "seed=2", "temperature=5");
    model_make(&watch);
    cr_assert_eq(unlink("base/model.safetensors"), 0);
    success_expect(&watch, gradmill_model_generate(watch.context, watch.model, "The fox", options));
    cr_assert_str_eq(text_of(&watch, "finish_reason"), "length");
    cr_assert(watch.tokens == 60 && watch.busy >= 60);
    cr_assert_str_eq(watch.text, text_of(&watch, "text"));
    (void)snprintf(first, sizeof first, "%s", watch.text);

    gradmill_context *context = watch_context_reset(&watch, "token", 5);
    cr_assert_eq(gradmill_model_generate(context, watch.model, "The dog", NULL),
                 GRADMILL_CANCELLED);
    cr_assert_eq(gradmill_record_count(gradmill_context_result(context), "tokens"), 5);
    context = watch_context_reset(&watch, NULL, 0);
    success_expect(&watch, gradmill_model_generate(context, watch.model, "The fox", options));
    cr_assert_str_eq(text_of(&watch, "text"), first);
    success_expect(&watch, gradmill_model_generate(context, watch.model, "The fox",
                                                   OPTIONS("tokens=60", "temperature=5")));
    cr_assert_neq(strcmp(text_of(&watch, "text"), first), 0);
    watch_end(&watch);
}

static void prompt_expect(const struct watch *watch, const char *text)
{
    char hex[TEXT_SIZE] = "";
    for (size_t i = 0; text[i] != '\0'; i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", (unsigned char)text[i]);
    cr_assert_str_eq(watch->prompt_hex, hex);
}

Test(local, a_conversation_goes_through_the_template_and_fits_the_window)
{
    static const char messages[] =
        "[{\"role\": \"system\", \"content\": \"S\"}, {\"role\": \"user\", \"content\": \"Q\"},"
        "{\"role\": \"assistant\", \"content\": null, \"tool_calls\": [{\"function\":"
        "{\"name\": \"f\", \"arguments\": \"{\\\"x\\\": 7}\"}}]},"
        "{\"role\": \"tool\", \"content\": \"T\"}, {\"role\": \"user\", \"content\": \"R\"}]";
    struct watch watch = {0};
    char longer[TEXT_SIZE];
    model_make(&watch);
    gradmill_context *context = watch.context;
    success_expect(&watch, gradmill_model_chat(
                               context, watch.model, messages,
                               OPTIONS("tokens=2", "tools=[{\"function\": {\"name\": \"f\"}}]")));
    prompt_expect(&watch, "f;system:Suser:Qassistant:7tool:Tuser:Rassistant:");
    success_expect(&watch, gradmill_model_chat(context, watch.model, messages,
                                               OPTIONS("tokens=75", "truncate")));
    prompt_expect(&watch, "system:Suser:Rassistant:");
    cr_assert(number_of(&watch, "dropped") == 3);
    (void)snprintf(longer, sizeof longer, "[{\"role\": \"user\", \"content\": \"%0900d\"}]", 0);
    cr_assert_eq(gradmill_model_chat(context, watch.model, longer, NULL), GRADMILL_LIMIT);
    watch_end(&watch);
}

Test(local, wrong_arguments_are_refused)
{
    static const char *const faulty[] = {"",          "[]", "{}", "[1]", "[{\"role\": \"user\"}]",
                                         "[\"\xff\"]"};
    struct watch watch = {0};
    gradmill_model *none;
    model_make(&watch);
    gradmill_context *context = watch.context;
    for (size_t i = 0; i < sizeof faulty / sizeof *faulty; i++)
        cr_assert_eq(gradmill_model_chat(context, watch.model, faulty[i], NULL), GRADMILL_INVALID,
                     "%s", faulty[i]);
    cr_assert_eq(gradmill_model_chat(context, watch.model, NULL, NULL), GRADMILL_USAGE);
    cr_assert_eq(gradmill_model_generate(context, watch.model, NULL, NULL), GRADMILL_USAGE);
    cr_assert_eq(gradmill_model_generate(context, watch.model, "a", OPTIONS("tokens=0")),
                 GRADMILL_USAGE);
    cr_assert_eq(gradmill_model_generate(context, NULL, "a", NULL), GRADMILL_USAGE);
    cr_assert_eq(gradmill_model_open(context, "base", NULL, NULL), GRADMILL_USAGE);
    cr_assert_eq(gradmill_model_open(context, "./missing", NULL, &none), GRADMILL_NOT_FOUND);
    cr_assert_null(none);
    cr_assert_eq(gradmill_train(context, NULL, NULL), GRADMILL_USAGE);
    cr_assert_eq(gradmill_train(context, "job.json", NULL), GRADMILL_USAGE);
    cr_assert_eq(gradmill_pull(context, NULL, NULL), GRADMILL_USAGE);
    watch_end(&watch);
}

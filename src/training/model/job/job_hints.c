/* Explains unknown fields of a job file: those in the wrong section, and those with the names that
   transformers, TRL, PEFT and Unsloth use. */
#include <stdio.h>
#include <string.h>

#include "training/model/job/job_sections.h"

static const struct hint {
    const char *names;
    /* This is the path of Gradmill's equivalent field, or NULL if there is none. */
    const char *place;
    const char *advice; /* The advice may be NULL only if `place` is not. */
} hints[] = {
    {" objective ", "objective", NULL},
    {" allow ", "allow", NULL},
    {" chat_template chat_template_path ", "chat_template", NULL},
    {" chat_template_kwargs ", "data.chat_template_kwargs", NULL},
    {" enable_thinking ", "data.chat_template_kwargs", "It is {\"enable_thinking\": false}."},
    {" system system_prompt ", "data.system", NULL},
    {" run_name ", "name", NULL},
    {" bf16 fp16 ", "precision", "Mixed precision is \"bf16\"."},
    {" beta ", "objective.beta", NULL},
    {" answers num_generations ", "objective.answers", NULL},
    {" tokens max_new_tokens max_completion_length ", "objective.tokens", NULL},
    {" temperature ", "objective.temperature", NULL},
    {" reward_weights ", "objective.reward_weights", NULL},
    {" mask_truncated mask_truncated_completions ", "objective.mask_truncated", NULL},
    {" tools ", "objective.tools", "Supervised records list theirs in a column."},
    {" tool_turns max_tool_calling_iterations ", "objective.tool_turns", NULL},
    {" result_bytes ", "objective.result_bytes", NULL},
    {" reward reward_funcs ", NULL, "Python's gradmill.train takes reward functions as reward"},
    {" model_name model_name_or_path base_model_name_or_path ", "model.base", NULL},
    {" config model_init_kwargs rope_scaling ", "model.config", NULL},
    {" load_in_4bit load_in_8bit quantization_config ", "model.quantize",
     "It is \"nf4\" for 4 bits, and \"q8\" for 8."},
    {" peft_config lora_config ", "adapter", NULL},
    {" r rank lora_r lora_rank ", "adapter.rank", NULL},
    {" lora_alpha ", "adapter.alpha", NULL},
    {" use_rslora ", "adapter.rslora", NULL},
    {" target_modules exclude_modules ", "adapter.modules", "It lists the layers to adapt."},
    {" layers_to_transform ", "adapter.layers", NULL},
    {" modules_to_save trainable_token_indices ", "adapter.modules_to_save", NULL},
    {" ensure_weight_tying ", "adapter.ensure_weight_tying", NULL},
    {" train_dataset ", "data.path", NULL},
    {" eval_dataset ", "data.validation", NULL},
    {" dataset_text_field ", "data.columns", "It maps fields to columns: {\"text\": \"body\"}."},
    {" packing packing_strategy padding_free eval_packing ", "data.packing", NULL},
    {" epochs num_train_epochs ", "train.epochs", NULL},
    {" max_steps ", "train.steps", NULL},
    {" batch_size per_device_train_batch_size ", "train.batch", NULL},
    {" gradient_accumulation_steps ", "train.shards",
     "It splits a batch, so multiply \"train.batch\" by it too."},
    {" max_length max_seq_length max_prompt_length ", "train.seq", NULL},
    {" seed data_seed random_state ", "train.seed", NULL},
    {" max_grad_norm ", "train.clip_norm", NULL},
    {" save_steps save_strategy ", "train.save_every", NULL},
    {" eval_steps eval_strategy evaluation_strategy ", "train.eval_every", NULL},
    {" per_device_eval_batch_size ", "train.eval_batches", "It counts an evaluation's batches."},
    {" early_stopping_patience ", "train.early_stopping", NULL},
    {" lr learning_rate ", "train.optimizer.lr", NULL},
    {" optim ", "train.optimizer.name", "It is \"adamw\" or \"sgd\"."},
    {" weight_decay ", "train.optimizer.weight_decay", NULL},
    {" adam_beta1 adam_beta2 ", "train.optimizer.betas", NULL},
    {" adam_epsilon ", "train.optimizer.eps", NULL},
    {" lr_scheduler_type ", "train.schedule.name", NULL},
    {" lr_scheduler_kwargs ", "train.schedule.min_lr", NULL},
    {" warmup warmup_steps warmup_ratio ", "train.schedule.warmup", NULL},
    {" diloco ", "train.diloco", NULL},
    {" replicas ", "train.diloco.replicas", NULL},
    {" inner_steps ", "train.diloco.inner_steps", NULL},
    {" output_dir ", NULL, "--out names the folder"},
    {" overwrite_output_dir ", NULL, "--overwrite replaces an earlier result"},
    {" resume_from_checkpoint ", NULL, "--resume continues a run that was stopped"},
    {" save_total_limit ", NULL, "--keep-checkpoints says how many checkpoints stay"},
    {" use_cpu device_map ", NULL, "--device chooses the device"},
    {" gradient_checkpointing gradient_checkpointing_kwargs use_gradient_checkpointing "
     "activation_checkpointing activation_offloading ",
     NULL, "leave it out: activations are recomputed as far as --memory requires"},
    {" logging_steps logging_strategy logging_dir report_to ", NULL,
     "leave it out: every step is logged, in log.jsonl and for TensorBoard"},
    {" load_best_model_at_end metric_for_best_model greater_is_better ", NULL,
     "leave it out: the step with the lowest validation loss is kept in the folder best"},
    {" assistant_only_loss completion_only_loss ", NULL,
     "leave it out: only answers are learned, unless a record is a plain text"},
    {" tokenizer processing_class eos_token pad_token ", NULL, "the base's tokenizer is used"},
    {" ref_model precompute_ref_log_probs ", NULL,
     "leave it out: the reference is the model that the job starts from"},
    {" loss_type label_smoothing label_smoothing_factor neftune_noise_alpha ", NULL,
     "the loss is the cross-entropy, or for DPO the sigmoid loss"},
    {" task_type bias lora_bias lora_dropout use_dora init_lora_weights rank_pattern "
     "alpha_pattern ",
     NULL, "leave it out: an adapter is plain LoRA, without dropout or biases"},
    {" args training_args ", NULL, "give each of its arguments as a setting of its own"},
    {" formatting_func data_collator ", NULL,
     "format the records beforehand, as texts or as messages"},
    {" push_to_hub hub_model_id ", NULL, "upload the result with `hf upload`"},
};

/* In a GRPO job, these hints take precedence over the general ones. */
static const struct hint grpo_hints[] = {
    {" beta ref_model sync_ref_model kl_coef ", NULL,
     "leave it out: GRPO has no reference model and no KL term, as in TRL's default"},
    {" loss_type scale_rewards importance_sampling_level ", NULL,
     "leave it out: GRPO has TRL's default loss, \"dapo\", with rewards scaled in each group"},
    {" epsilon epsilon_high num_iterations steps_per_generation ", NULL,
     "leave it out: answers serve one update, so nothing is clipped"},
    {" max_prompt_length ", NULL,
     "leave it out: \"version\": 3 skips the few prompts that are far longer than the others, or "
     "those that do not fit \"train.seq\", which counts the answer too"},
    {" top_p top_k min_p repetition_penalty ", NULL, "answers are sampled from all tokens"},
    {" use_vllm vllm_mode fast_inference ", NULL, "leave it out: sampling is built in"},
    {" num_generations_eval ", NULL, "leave it out: a held-out prompt gets one answer"},
    {" log_completions ", NULL, "leave it out: rollouts.jsonl has every answer"},
    {" load_best_model_at_end metric_for_best_model greater_is_better ", NULL,
     "leave it out: the step with the highest validation reward is kept in the folder best"},
};

static const struct hint *hint_find(const struct hint *list, size_t count, const char *name)
{
    char word[GM_JSON_PATH_CHARS];
    (void)snprintf(word, sizeof word, " %.100s ", name);
    for (size_t i = 0; i < count; i++) {
        if (strstr(list[i].names, word) != NULL)
            return &list[i];
    }
    return NULL;
}

static bool is_grpo(const struct gm_json *doc)
{
    const json_t *objective = json_object_get(doc->root, "objective");
    const char *name = json_string_value(
        json_is_object(objective) ? json_object_get(objective, "name") : objective);
    return name != NULL && strcmp(name, "grpo") == 0;
}

static enum gm_status field_check(const struct gm_json *doc, const char *section, const char *name,
                                  struct gm_error *err)
{
    char path[GM_JSON_PATH_CHARS];
    const struct hint *hint = hint_find(hints, GM_FIELD_COUNT(hints), name);
    const struct hint *own = hint_find(grpo_hints, GM_FIELD_COUNT(grpo_hints), name);
    (void)gm_json_path(path, section, name);
    if (hint != NULL && hint->place != NULL && strcmp(path, hint->place) == 0)
        return GM_OK;
    hint = own != NULL && is_grpo(doc) ? own : hint;
    if (hint == NULL)
        return GM_OK;
    if (hint->place == NULL)
        return gm_json_fail(doc, path, GM_INVALID, err, "unknown field; %s", hint->advice);
    return gm_json_fail(doc, path, GM_INVALID, err, "unknown field, did you mean \"%s\"%s?%s%s",
                        hint->place, strchr(hint->place, '.') ? "" : " at the top level",
                        hint->advice ? " " : "", hint->advice ? hint->advice : "");
}

static enum gm_status section_check(const struct gm_json *doc, const char *path, json_t *section,
                                    struct gm_error *err)
{
    const char *name;
    json_t *value;
    json_object_foreach(section, name, value) GM_TRY(field_check(doc, path, name, err));
    return GM_OK;
}

enum gm_status gm_job_hints_check(const struct gm_json *doc, struct gm_error *err)
{
    static const char *const sections[] = {"model", "adapter", "objective", "data", "train"};
    const json_t *train = json_object_get(doc->root, "train");
    GM_TRY(section_check(doc, "", doc->root, err));
    for (size_t i = 0; i < GM_FIELD_COUNT(sections); i++)
        GM_TRY(section_check(doc, sections[i], json_object_get(doc->root, sections[i]), err));
    GM_TRY(section_check(doc, "train.optimizer", json_object_get(train, "optimizer"), err));
    return section_check(doc, "train.schedule", json_object_get(train, "schedule"), err);
}

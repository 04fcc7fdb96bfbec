#include "training/model/stack.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/text_view.h"
#include "foundations/tensors/op.h"

/* Each pair has the suffix of a parameter's name, and another suffix that checkpoints use for
   it. */
static const struct {
    const char *own, *other;
} aliases[] = {
    {".input_linear.weight", ".experts.gate_up_proj"},
    {".output_linear.weight", ".experts.down_proj"},
    {".experts.gate_up_proj", ".experts.0.gate_proj.weight"},
    {".experts.down_proj", ".experts.0.down_proj.weight"},
    {".router.layer.weight", ".router.weight"},
};
enum { ALIAS_COUNT = sizeof aliases / sizeof *aliases };

static const char GATE[] = "gate_proj.weight", UP[] = "up_proj.weight", DOWN[] = "down_proj.weight";
static const char FIRST[] = ".experts.0.";

/* Returns the index of the alias for this name, or ALIAS_COUNT if it has none. */
static size_t alias_find(const char *name)
{
    size_t i = 0;
    while (i < ALIAS_COUNT && !gm_text_ends_with(name, aliases[i].own))
        i++;
    return i;
}

bool gm_stack_alias(char out[static GM_SAFETENSORS_NAME_MAX + 1], const char *name)
{
    const size_t i = alias_find(name);
    if (i < ALIAS_COUNT)
        (void)snprintf(out, GM_SAFETENSORS_NAME_MAX + 1, "%.*s%s",
                       (int)(strlen(name) - strlen(aliases[i].own)), name, aliases[i].other);
    return i < ALIAS_COUNT;
}

static uint32_t tensors_per_expert(const struct gm_safetensors_entry *first)
{
    return gm_text_ends_with(first->name, GATE) ? 2 : 1;
}

/* Returns the length of a tensor's name up to the expert's number. */
static size_t name_prefix_length(const struct gm_safetensors_entry *first)
{
    return (size_t)(strstr(first->name, FIRST) - first->name) + strlen(FIRST) - strlen("0.");
}

static const char *member_name_suffix(const struct gm_safetensors_entry *first, uint32_t index)
{
    return tensors_per_expert(first) == 1 ? DOWN : index % 2 == 0 ? GATE : UP;
}

const struct gm_safetensors_entry *gm_stack_member(const struct gm_safetensors *file,
                                                   const struct gm_safetensors_entry *first,
                                                   uint32_t index,
                                                   char out[static GM_SAFETENSORS_NAME_MAX + 1])
{
    (void)snprintf(out, GM_SAFETENSORS_NAME_MAX + 1, "%.*s%u.%s", (int)name_prefix_length(first),
                   first->name, index / tensors_per_expert(first),
                   member_name_suffix(first, index));
    return gm_safetensors_find(file, out);
}

struct gm_stack gm_stack_experts_count(const struct gm_safetensors *file,
                                       const struct gm_safetensors_entry *entry)
{
    char name[GM_SAFETENSORS_NAME_MAX + 1];
    const char *first = strstr(entry->name, FIRST);
    struct gm_stack stack = {0, 0};
    if (entry->rank == 3 && entry->dims[0] <= GM_EXPERTS_MAX &&
        alias_find(entry->name) < ALIAS_COUNT)
        return (struct gm_stack){(uint32_t)entry->dims[0], 0};
    if (first == NULL || strcmp(first + strlen(FIRST), member_name_suffix(entry, 0)) != 0)
        return stack;
    while (stack.experts < GM_EXPERTS_MAX &&
           gm_stack_member(file, entry, stack.members, name) != NULL) {
        stack.experts++;
        stack.members += tensors_per_expert(entry);
    }
    return stack;
}

bool gm_stack_has(const struct gm_stack *stack, const struct gm_safetensors_entry *first,
                  const char *name)
{
    char *end;
    if (stack->members == 0 || strncmp(name, first->name, name_prefix_length(first)) != 0 ||
        strtoul(name + name_prefix_length(first), &end, 10) >= stack->experts || *end++ != '.')
        return false;
    for (uint32_t i = 0; i < tensors_per_expert(first); i++) {
        if (strncmp(end, member_name_suffix(first, i), strlen(member_name_suffix(first, i))) == 0)
            return true;
    }
    return false;
}

#include "cli/hardware/device_notes.h"

#include "base/plain_text.h"

static void note_print(void *verb, const char *text)
{
    gm_plain_print(stderr, "gradmill %s: %s\n", (const char *)verb, text);
}

struct gm_device_notes gm_cli_device_notes(const struct gm_args *args)
{
    return (struct gm_device_notes){note_print, (void *)args->text->name};
}

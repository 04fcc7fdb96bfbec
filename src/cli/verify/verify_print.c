#include "cli/verify/verify_print.h"

#include <stdio.h>
#include <string.h>

#include "cli/fields.h"
#include "cli/hardware/bench_print.h"
#include "cli/progress.h"
#include "foundations/base/plain_text.h"
#include "foundations/base/text.h"

static void token_print(const gradmill_record *token, bool asked)
{
    static const char *const heads[] = {"token", "signer", "signer_thumbprint"};
    const char *name, *trust = gm_field_is_true(token, "trusted") ? "trusted: you named its signer"
                               : asked ? "NOT trusted: --key names another key"
                                       : "not trusted: no key was named with --key";
    json_t *says = json_object_get(token->object, "says"), *value;
    (void)printf("%s: valid, %s\n\n", gradmill_record_text(token, "kind"), trust);
    for (size_t i = 0; i < sizeof heads / sizeof *heads; i++)
        (void)printf("  %-22s %s\n", heads[i], gradmill_record_text(token, heads[i]));
    (void)printf("\nsays\n");
    json_object_foreach(says, name, value)
    {
        if (json_is_string(value))
            gm_plain_print(stdout, "  %-22s %s\n", name, json_string_value(value));
        else
            (void)printf("  %-22s %lld\n", name, json_integer_value(value));
    }
    (void)printf("\nproves\n");
    gm_screen_say(stdout, 2, "%s", gradmill_record_text(token, "proves"));
}

static void list_items_print(const gradmill_record *result, const char *field,
                             void (*print)(const gradmill_record *item))
{
    const json_t *list = json_object_get(result->object, field);
    for (size_t i = 0; i < json_array_size(list); i++)
        print(&(gradmill_record){.object = json_array_get(list, i)});
}

static void lease_print(const gradmill_record *lease)
{
    const char *finding = gradmill_record_text(lease, "finding");
    const char *contradiction = gradmill_record_text(lease, "contradiction");
    (void)printf("%s  result %s, answer %s, %s\n", gradmill_record_text(lease, "lease"),
                 gradmill_record_number(lease, "received") == 1 ? "received" : "-",
                 gradmill_record_number(lease, "answered") == 1 ? "received" : "-",
                 finding[0] == '\0' ? "no verdict" : finding);
    if (contradiction[0] != '\0')
        (void)printf("  THE BROKER CONTRADICTS ITSELF: %s\n  signed by thumbprint %s\n",
                     contradiction, gradmill_record_text(lease, "broker_thumbprint"));
}

static void proof_print(const gradmill_record *proof)
{
    char rate[GM_FIGURE_TEXT_SIZE], memory[GM_TEXT_SIZE_CHARS];
    const uint64_t memory_bytes = gm_field_count(proof, "memory_bytes");
    (void)printf("proof    %s: ", gradmill_record_text(proof, "device"));
    if (gradmill_record_number(proof, "holds") != 1) {
        (void)printf("DOES NOT HOLD\n");
        return;
    }
    (void)fputs(
        gm_figure_text(rate, GM_FIGURE_MATMUL, gradmill_record_number(proof, "flops_per_s")),
        stdout);
    if (memory_bytes != 0)
        (void)printf(" and %s", gm_text_from_size(memory, memory_bytes));
    (void)printf(", to broker %s\n", gradmill_record_text(proof, "broker"));
}

void gm_verify_print(const gradmill_record *result, bool asked)
{
    const char *kind = gradmill_record_text(result, "kind");
    if (strcmp(kind, "fraud proof") == 0) {
        /* The text names a tensor of a program that anybody may have written, so its control
           characters are replaced. */
        const char *says = gradmill_record_text(result, "says");
        (void)printf("fraud   proven\n");
        gm_plain_print_lines(stdout, (struct gm_bytes){(const uint8_t *)says, strlen(says)});
    } else if (strcmp(kind, "receipts") == 0) {
        list_items_print(result, "leases", lease_print);
        (void)putchar('\n');
        gm_screen_say(stdout, 0, "%s", gradmill_record_text(result, "proves"));
    } else if (strcmp(kind, "report") == 0) {
        (void)printf("report   valid, signed by %s\n", gradmill_record_text(result, "key"));
        list_items_print(result, "proven", proof_print);
        (void)printf("claims   all that follows\n\n");
        gm_bench_print(result, NULL);
    } else {
        token_print(result, asked);
    }
}

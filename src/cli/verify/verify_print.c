#include "cli/verify/verify_print.h"

#include <stdio.h>
#include <string.h>

#include "api/verify/verify.h"
#include "base/plain_text.h"
#include "base/text.h"
#include "cli/hardware/bench_print.h"
#include "proof/fraud/fraud.h"

void gm_token_text_print(const struct gm_token_text *token, bool trusted, bool asked)
{
    char hex[GM_HASH_HEX_SIZE];
    struct gm_hash print = gm_key_thumbprint(&token->signer);
    const char *trust = trusted ? "trusted: you named its signer"
                        : asked ? "NOT trusted: --key names another key"
                                : "not trusted: no key was named with --key";
    (void)printf("%s: valid, %s\n\n", gm_token_kind_name(token->kind), trust);
    (void)printf("  %-22s %s\n", "token", gm_hash_hex(hex, &token->name));
    (void)printf("  %-22s %s\n", "signer", gm_key_public_hex(hex, &token->signer));
    (void)printf("  %-22s %s\n\nsays\n", "signer_thumbprint", gm_hash_hex(hex, &print));
    for (size_t i = 0; i < token->fact_count; i++)
        gm_plain_print(stdout, "  %-22s %s\n", token->facts[i].name, token->facts[i].text);
    (void)printf("\nproves\n  ");
    for (const char *c = gm_token_text_proves(token->kind); *c != '\0'; c++)
        (void)printf("%c%s", *c, *c == '\n' ? "  " : "");
    (void)printf("\n");
}

/* The text names a tensor of a program that anybody may have written. */
static void fraud_print(const struct gm_fraud_report *report)
{
    (void)printf("fraud   proven\n");
    gm_plain_print_lines(stdout,
                         (struct gm_bytes){(const uint8_t *)report->text, strlen(report->text)});
}

static void each_print(const gradmill_record *result, const char *field,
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
    const uint64_t memory_bytes =
        (uint64_t)json_integer_value(json_object_get(proof->object, "memory_bytes"));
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
        fraud_print(result->attachment);
    } else if (strcmp(kind, "receipts") == 0) {
        each_print(result, "leases", lease_print);
        (void)printf("\n%s\n", gm_verify_papers_prove);
    } else if (strcmp(kind, "report") == 0) {
        (void)printf("report   valid, signed by %s\n", gradmill_record_text(result, "key"));
        each_print(result, "proven", proof_print);
        (void)printf("claims   all that follows\n\n");
        gm_bench_print(result->attachment, NULL, NULL);
    } else {
        gm_token_text_print(result->attachment, gradmill_record_number(result, "trusted") == 1,
                            asked);
    }
}

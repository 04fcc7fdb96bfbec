/* A benchmark report: what one machine was measured to do, signed by the key that its worker uses.
   COSE_Sign1 like our tokens, typ application/gradmill-bench+cwt, deterministic CBOR of whole
   numbers only (docs/internals/format-attest.md). "Valid" means strictly encoded and signed by the
   key inside. Its figures are claims: only the proofs that it carries can make one more than that,
   and those are signed by a broker (proof/capacity/capacity_proof.h). */
#ifndef GM_HW_REPORT_H
#define GM_HW_REPORT_H

#include "backends/common/backend.h"
#include "foundations/trust/key.h"
#include "foundations/trust/token/token.h"
#include "training/hw/figure.h"
#include "training/hw/sensors.h"

enum {
    GM_REPORT_BYTES_MAX = 8 << 20,
    GM_REPORT_FIGURES_MAX = 64,
    GM_REPORT_RUNS_MAX = 2048,
    GM_REPORT_READINGS_MAX = 512,
    GM_REPORT_PROOFS_MAX = 32,
    GM_REPORT_TOPOLOGY_MAX = 2 << 20,
    GM_REPORT_TEXT_SIZE = 128,
    GM_REPORT_LABEL_SIZE = 32,
};

struct gm_report_figures {
    uint32_t count;
    struct gm_figure list[GM_REPORT_FIGURES_MAX];
};

/* The same product again and again: how a device does once it is warm. */
struct gm_report_sustained {
    enum gm_profile profile;
    char name[GM_FIGURE_NAME_SIZE];
    uint64_t flops;     /* of one run */
    uint32_t run_count; /* 0: there was no such run */
    uint64_t runs_ns[GM_REPORT_RUNS_MAX];
    char source[GM_SENSORS_SOURCE_SIZE]; /* of the readings; "": there was none */
    uint32_t reading_count;
    struct gm_sensors_reading readings[GM_REPORT_READINGS_MAX];
};

struct gm_report_device {
    char label[GM_REPORT_LABEL_SIZE]; /* "cuda:1" */
    struct gm_device_info info;
    bool profiles[GM_PROFILE_COUNT];
    char reason[GM_DEVICE_REASON_SIZE]; /* why it is not offered for all */
    struct gm_report_figures figures;
    struct gm_report_sustained sustained;
};

/* A broker's proof of capacity of one device: the tokens of one chain of products. */
enum gm_report_token {
    GM_REPORT_LEASE,
    GM_REPORT_ATTESTATION,
    GM_REPORT_RECEIPT,
    GM_REPORT_CHALLENGE, /* may be empty, as may the answer: a replay needs neither */
    GM_REPORT_ANSWER,
    GM_REPORT_VERDICT,
    GM_REPORT_TOKEN_COUNT
};
struct gm_report_proof {
    uint32_t device;      /* which of the report's */
    uint32_t size, steps; /* of the chain (proof/capacity/capacity.h) */
    uint32_t token_sizes[GM_REPORT_TOKEN_COUNT];
    uint8_t tokens[GM_REPORT_TOKEN_COUNT][GM_TOKEN_BYTES_MAX];
};

struct gm_report {
    struct gm_key_public worker;        /* who signs */
    uint64_t issued_s;                  /* Unix time */
    uint64_t duration_ms;               /* of measuring */
    char software[GM_REPORT_TEXT_SIZE]; /* and its version: */
    char version[GM_REPORT_TEXT_SIZE];
    char system[GM_REPORT_TEXT_SIZE]; /* "Linux 6.1.0 x86_64" */
    bool quick;
    struct gm_bytes topology;         /* hwloc's XML; into the report's own memory; may be empty */
    struct gm_report_figures figures; /* of the machine: disk, network */
    uint32_t device_count;
    struct gm_report_device devices[GM_DEVICES_MAX];
    uint32_t proof_count;
    struct gm_report_proof proofs[GM_REPORT_PROOFS_MAX];
};

/* Zeroed; some megabytes, of which the system gives those that are used. NULL without memory. */
struct gm_report *gm_report_new(void);
void gm_report_free(struct gm_report *report); /* NULL is allowed */
/* Copies the XML. GM_LIMIT: longer than GM_REPORT_TOPOLOGY_MAX. */
enum gm_status gm_report_topology_set(struct gm_report *report, struct gm_bytes xml,
                                      struct gm_error *err) GM_MUST_USE;
/* What a device is, as the report says it: characters beyond printable ASCII become '?'. */
void gm_report_device_set(struct gm_report_device *out, const char *label,
                          const struct gm_device_info *info, const bool profiles[GM_PROFILE_COUNT],
                          const char *reason);
/* Room for one more, zeroed, counted; NULL when it is full. */
struct gm_figure *gm_report_figure_add(struct gm_report_figures *figures);

/* Appends the signed report; the worker is `key`, whatever the struct says. */
enum gm_status gm_report_sign(const struct gm_report *report, const struct gm_key *key,
                              struct gm_buf *out, struct gm_error *err) GM_MUST_USE;
/* Valid, or GM_INVALID or GM_UNTRUSTED. *out is the caller's; tokens of proofs are only copied. */
enum gm_status gm_report_open(struct gm_bytes bytes, struct gm_report **out,
                              struct gm_error *err) GM_MUST_USE;
/* The encoding is strict, so this hash tells a report from every other. */
struct gm_hash gm_report_hash(struct gm_bytes bytes);
/* Whether the bytes say that they are a report. */
bool gm_report_recognise(struct gm_bytes bytes);
/* "Linux 6.1.0 x86_64" of this machine. */
void gm_report_system(char out[GM_REPORT_TEXT_SIZE]);

#endif

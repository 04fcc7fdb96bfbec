/* Plans the memory of a whole job on one device (docs/internals/memory.md). The dry run prints the
   plan, and both `train` and a worker's segments follow it. Planning allocates nothing on the
   device, so the limits may be those of another machine. */
#ifndef GM_TRAINER_JOB_MEMORY_H
#define GM_TRAINER_JOB_MEMORY_H

#include "training/executor/executor.h"
#include "training/job/graph.h"
#include "training/rollout/decode_device.h"

enum gm_memory_role {
    GM_MEMORY_MAIN, /* The device runs a local job, and updates its state in place. */
    /* The device computes shards, replicas and evaluations for the main device. */
    GM_MEMORY_SHARDS,
    /* The device runs a worker's steps with a trace for audits, and keeps each step's input until
       the step ends. */
    GM_MEMORY_SEGMENTS,
};

struct gm_memory_request {
    /* For DiLoCo's segments, these are the inner recipe and its programs. */
    const struct gm_recipe *recipe;
    const struct gm_recipe_programs *programs;
    const struct gm_device *device;
    enum gm_memory_role role;
    uint64_t limit_bytes, host_bytes;
    const struct gm_model *sampled; /* the model that the device generates text with, or NULL */
    uint32_t sampled_keys;          /* tokens of the longest prompt plus its completion */
    uint32_t device_count;          /* the number of devices that share a step's shards */
};

/* Returns a request with the device's own limits. */
struct gm_memory_request gm_memory_request_make(const struct gm_recipe *recipe,
                                                const struct gm_recipe_programs *programs,
                                                const struct gm_device *device,
                                                enum gm_memory_role role);

/* The indexes of the job's programs in the list of a struct gm_memory_budget. */
enum { GM_BUDGET_GRADIENT, GM_BUDGET_SECOND, GM_BUDGET_EVALUATE };

struct gm_local_memory {
    uint64_t limit_bytes;
    /* If the job does not fit, the sizes describe the plan that needs the least memory. */
    bool fits;
    /* All that a step uses stays allocated. If false, its buffers evict each other in turn. */
    bool steady;
    /* The device's peak memory use, which is the sum of the next three members. */
    uint64_t peak_bytes;
    uint64_t tensor_bytes;   /* weights, optimizer state, and gradients not yet reduced */
    uint64_t arena_bytes;    /* the workspace: intermediate values, scratch memory, the KV cache */
    uint64_t overhead_bytes; /* tables, slices of data, graphs */
    uint64_t host_bytes;
    uint64_t buffer_bytes;    /* the largest single allocation of a task */
    uint64_t gradient_bytes;  /* the memory that a gradient task needs by itself */
    uint64_t result_bytes;    /* the outputs of one gradient task, or of a replica */
    uint64_t step_flops;      /* the operations of the gradient tasks in one training step */
    uint64_t recompute_flops; /* additional operations for activation recomputation */
    bool frozen_stay;         /* All frozen weights can stay on the device during every task. */
    /* How many extra results the tensor pool has room for, so that they can be copied between
       devices while a shard is computed. */
    uint32_t spare_results;
    /* DiLoCo's outer state, except for the weights, is offloaded to disk during a round. */
    bool parks;
    struct gm_memory_budget budget;
    struct gm_decode_shape decoding;
    uint64_t decoding_bytes; /* the memory for generating text, not counting the weights */
};

enum gm_status gm_job_memory_plan(const struct gm_memory_request *request,
                                  struct gm_local_memory *out, struct gm_error *err) GM_MUST_USE;
/* Finds the lowest limit in which the job runs. */
enum gm_status gm_job_memory_minimum_plan(const struct gm_memory_request *request,
                                          struct gm_local_memory *out,
                                          struct gm_error *err) GM_MUST_USE;

#endif

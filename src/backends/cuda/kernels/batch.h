/* The parameter of gm_k_batch, which does the work of many small launches of one kernel. The host
   and the device both include this file. */
#ifndef GM_CUDA_KERNELS_BATCH_H
#define GM_CUDA_KERNELS_BATCH_H

enum gm_batch_kind {
    GM_BATCH_NONE,
    GM_BATCH_ADAMW_CONSTANTS,
    GM_BATCH_ADAMW,
    GM_BATCH_SUM,
    GM_BATCH_SUM_SQUARES,
    GM_BATCH_COPY_COLS,
    GM_BATCH_CHECK_FINITE,
};

enum {
    GM_BATCH_WORDS = 507,        /* A kernel's parameters have 4,096 bytes on every driver. */
    GM_BATCH_PLAIN_ITEMS = 4096, /* A block takes this many work-items of a plain kernel. */
};

/* Each member has `member_words` words: the block at which its blocks end, and then the parameters
   that it would have as a launch of its own, each in the low bytes of a word. */
struct gm_batch {
    unsigned long long kind, member_count, member_words;
    unsigned long long words[GM_BATCH_WORDS];
};

#endif

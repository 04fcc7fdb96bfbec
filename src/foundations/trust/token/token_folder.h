/* Reads and writes a folder of signed tokens, as a worker keeps them. A file "NUMBER.cborseq" has
   many tokens as a CBOR sequence (RFC 8742), and a file "NAME.cose" has one. */
#ifndef GM_TRUST_TOKEN_FOLDER_H
#define GM_TRUST_TOKEN_FOLDER_H

#include "foundations/base/os/file.h"
#include "foundations/trust/token/token.h"

/* The callback for each token, which was read from `file`. */
typedef enum gm_status gm_token_take(void *ctx, const char *file, struct gm_bytes token,
                                     struct gm_error *err);

/* Calls `take` for every token in the folder; those of .cborseq files come in the order in which
   they were written. Zeros, and a last token that a power cut has truncated, are skipped. The
   reading goes on past anything else that is no token (GM_INVALID) or that `take` refuses, and then
   returns the first such failure. Only GM_CANCELLED and GM_NO_MEMORY end it early. */
enum gm_status gm_token_folder_read(const char *folder, gm_token_take *take, void *ctx,
                                    struct gm_error *err) GM_MUST_USE;

/* Calls `take` for every token of a CBOR sequence in memory, none of which may be truncated. `file`
   names their source. */
enum gm_status gm_token_sequence_read(const char *file, struct gm_bytes tokens, gm_token_take *take,
                                      void *ctx, struct gm_error *err) GM_MUST_USE;

/* Appends tokens to a .cborseq file, which is created when it is first needed. A restarted writer
   starts a new file, so it never appends to a truncated one. So does a writer whose file was moved
   out of the folder. Only one thread may use it at a time. */
struct gm_token_writer {
    const char *folder; /* not owned */
    uint64_t number;    /* the number in the file's name, raised until that name is unused */
    char *path;         /* NULL until the file is created */
    struct gm_file *file;
    uint64_t size_bytes;
};

/* Preallocates `size_bytes` more on the disk, if the file system supports that. */
enum gm_status gm_token_writer_reserve(struct gm_token_writer *writer, uint64_t size_bytes,
                                       struct gm_error *err) GM_MUST_USE;
/* Appends a token and syncs it to disk, so that it survives a power cut. On failure, nothing of it
   stays in the file. */
enum gm_status gm_token_writer_add(struct gm_token_writer *writer, struct gm_bytes token,
                                   struct gm_error *err) GM_MUST_USE;
void gm_token_writer_close(struct gm_token_writer *writer);

#endif

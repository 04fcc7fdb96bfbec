/* Values as people write them: whole numbers, sizes ("8GiB"), durations ("90s"). Each refuses
   signs, spaces, trailing text and overflow, and says what it expected. `what` names the value in
   the message: "--memory". And values as people read them. */
#ifndef GM_BASE_TEXT_H
#define GM_BASE_TEXT_H

#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

enum gm_status gm_text_u64(const char *what, const char *text, uint64_t min, uint64_t max,
                           uint64_t *out, struct gm_error *err) GM_MUST_USE;
/* Units B, KiB, MiB, GiB, TiB; a bare number is bytes. */
enum gm_status gm_text_size(const char *what, const char *text, uint64_t *out_bytes,
                            struct gm_error *err) GM_MUST_USE;
/* Bytes per second: a size, or bits in kbit, Mbit or Gbit. */
enum gm_status gm_text_bandwidth(const char *what, const char *text, uint64_t *out_bytes,
                                 struct gm_error *err) GM_MUST_USE;
/* Units ms, s, m, h, d; a unit is required, except for 0. */
enum gm_status gm_text_duration(const char *what, const char *text, uint64_t *out_ms,
                                struct gm_error *err) GM_MUST_USE;
/* Credits, with up to nine decimals; kept in units of 10^-9. */
enum gm_status gm_text_credits(const char *what, const char *text, uint64_t *out_nano,
                               struct gm_error *err) GM_MUST_USE;
/* The same without the zeros: "12.5", "0.0000156". Into a caller's buffer; returns `out`. */
enum { GM_TEXT_CREDITS_CHARS = 24 };
char *gm_text_from_credits(char out[GM_TEXT_CREDITS_CHARS], uint64_t nano);
/* "1.50 GiB", "10.0 KiB", "1023 B": three digits, four from 1000 to 1023 of a unit; into a caller's
   buffer; returns `out`. */
enum { GM_TEXT_SIZE_CHARS = 24 };
char *gm_text_from_size(char out[GM_TEXT_SIZE_CHARS], uint64_t size_bytes);
/* "45 s", "12 min", "30 h", "5 d": as exact as who waits wants it. */
char *gm_text_from_seconds(char out[GM_TEXT_SIZE_CHARS], double seconds);
/* "950", "1.32 billion": three digits of large numbers, for people who are not to count them. */
char *gm_text_from_count(char out[GM_TEXT_SIZE_CHARS], uint64_t count);
/* "-1.500000000": credits from their billionths. */
char *gm_text_from_nano(char out[GM_TEXT_SIZE_CHARS], int64_t nano);
/* "2026-12-23" from days since 1970-01-01, up to the year 9999. */
char *gm_text_from_day(char out[GM_TEXT_SIZE_CHARS], uint64_t day);
/* "2026-12-23T17:41:00Z" from seconds since 1970-01-01. */
enum { GM_TEXT_TIME_CHARS = 32 };
char *gm_text_from_time(char out[GM_TEXT_TIME_CHARS], uint64_t unix_s);
/* What a counted noun ends with: "%u worker%s", "" for 1, else "s". */
const char *gm_text_s(uint64_t count);

/* Where `word` stands in a list of words with blanks between them; NULL: it does not. */
const char *gm_text_word_find(const char *list, const char *word);

/* Ends the text *rest at its first `separator`, and returns that part. *rest then points behind the
   separator, or is NULL if there was none. Once it is NULL, so is the result. */
char *gm_text_cut(char **rest, char separator);

/* Appends to the string in `out`, as far as its room goes. */
void gm_text_append(char *out, size_t size_bytes, const char *format, ...) GM_PRINTF(3, 4);

#endif

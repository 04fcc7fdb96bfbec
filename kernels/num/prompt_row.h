/* The layout of a prompt as a row of 32-bit words: a header with everything needed to sample an
   answer, followed by the prompt's tokens. */
#ifndef GM_KERNELS_NUM_PROMPT_ROW_H
#define GM_KERNELS_NUM_PROMPT_ROW_H

#define GM_PROMPT_COUNT      0u  /* the prompt's token count, or 0 if the row is unused */
#define GM_PROMPT_TOKENS_MAX 1u  /* the most tokens that the answer may have */
#define GM_PROMPT_NUMBER     2u  /* the answer's number, which selects its random numbers */
#define GM_PROMPT_ENDS       3u  /* the list of stop tokens, padded with GM_SAMPLE_NONE */
#define GM_PROMPT_HEAD       35u /* the header's length in words */

#endif

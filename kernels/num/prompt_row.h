/* A prompt as a row of words, from which an answer to it follows token by token. */
#ifndef GM_KERNELS_NUM_PROMPT_ROW_H
#define GM_KERNELS_NUM_PROMPT_ROW_H

#define GM_PROMPT_COUNT      0u  /* of its tokens; 0: the row is idle */
#define GM_PROMPT_TOKENS_MAX 1u  /* of the answer */
#define GM_PROMPT_NUMBER     2u  /* of the answer, which chooses its random numbers */
#define GM_PROMPT_ENDS       3u  /* the tokens that end it, filled up with GM_SAMPLE_NONE */
#define GM_PROMPT_HEAD       35u /* words before its tokens */

#endif

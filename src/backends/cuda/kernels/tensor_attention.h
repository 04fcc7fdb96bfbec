/* This header tells the host, in plain C, how much dynamic shared memory tensor-core attention
   (prefix GM_TA_) needs. Only the kernels with the suffix _128 use any, because their double
   buffering exceeds the static limit of 48 KiB. A static assertion in tensor_attention_tile.h
   checks that the size suffices. */
#ifndef GM_CUDA_TENSOR_ATTENTION_H
#define GM_CUDA_TENSOR_ATTENTION_H

/* Each of two stages holds four tiles of 64 rows by 36 words, and four more words for each of 64
   queries. That makes 74 KiB, and every GPU from compute capability 8.0 on allows a thread block at
   least 99 KiB. */
enum { GM_TA_LOCAL_BYTES = 2 * (4 * 64 * 36 + 4 * 64) * 4, GM_TA_CAPABILITY_MIN = 80 };

#endif

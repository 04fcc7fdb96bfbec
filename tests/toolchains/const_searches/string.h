/* Imitates a C library whose searches keep their argument's const, as C23 asks. */
#ifndef GM_CONST_SEARCHES_STRING_H
#define GM_CONST_SEARCHES_STRING_H
#pragma GCC system_header
#include_next <string.h>

#ifndef strchr
#define GM_AS_CONST_AS(pointer, type, call)                                                        \
    _Generic(1 ? (pointer) : (void *)1, const void * : (const type *)(call), default : (call))
#define memchr(s, c, n) GM_AS_CONST_AS(s, void, memchr(s, c, n))
#define strchr(s, c)    GM_AS_CONST_AS(s, char, strchr(s, c))
#define strrchr(s, c)   GM_AS_CONST_AS(s, char, strrchr(s, c))
#define strstr(s, t)    GM_AS_CONST_AS(s, char, strstr(s, t))
#define strpbrk(s, t)   GM_AS_CONST_AS(s, char, strpbrk(s, t))
#endif
#endif

/* Lets tests check that docs/internals/audits.md shows the numbers that they measure. */
#ifndef GM_TESTS_ATTACKS_PAGE_H
#define GM_TESTS_ATTACKS_PAGE_H

enum { PAGE_ROW_SIZE = 160 };

/* Prints `row`, and returns whether docs/internals/audits.md contains it. */
bool page_has(const char *row);

#endif

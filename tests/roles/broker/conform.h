/* Conformance checks that are run against every implementation of the broker's database. */
#ifndef GM_BROKER_CONFORM_H
#define GM_BROKER_CONFORM_H

#include "roles/broker/server/store/store.h"

/* Makes a database entry from strings. If `value` is NULL, the entry deletes the key. */
struct gm_entry store_entry(int kind, const char *key, const char *value);
/* Checks all entries that a broker would load against `text`, as in "1:key=value 2:key=value ". */
void store_expect(struct gm_store *store, const char *text);
/* Checks that inserts, updates and deletes, each in its own transaction, are read back in the order
   of kind and key. The store must be empty, and is left with "1:a=four 1:ab= 2:b=again " and some
   log entries. */
void store_conform(struct gm_store *store);

#endif

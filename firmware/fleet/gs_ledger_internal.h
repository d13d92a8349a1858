/* What gs_ledger.c offers to gs_ledger_own.c. */
#ifndef GS_LEDGER_INTERNAL_H
#define GS_LEDGER_INTERNAL_H

#include "gs_ledger.h"

#define RECORD_ENTRY 16u
#define RECORD_REMOVAL 17u
#define RECORD_START 18u
#define RECORD_ROSTER 19u
#define RECORD_LESSON 20u
#define VERSION_END 0xFFF00000u /* a source that comes this far is replaced */

gs_entry_t *gs_ledger_entry_at(const gs_ledger_t *ledger, uint32_t rank);

void gs_ledger_store_record(gs_ledger_t *ledger, uint8_t kind, const void *data, size_t len);

void gs_ledger_store_entry(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer);

void gs_ledger_remove_entry(gs_ledger_t *ledger, const gs_entry_t *entry);

/* Remove a source's versions above `after` and up to `upto`, with one record. */
void gs_ledger_remove_range(gs_ledger_t *ledger, uint8_t slot, uint32_t after, uint32_t upto);

/* Find a source, or give it a slot, which stays free until its `have` is set. */
uint8_t gs_ledger_admit(gs_ledger_t *ledger, uint16_t board, uint32_t life, bool has_entries);

void gs_ledger_make_room(gs_ledger_t *ledger);

/* Put an entry into memory. There is a free place, because there is one more than may stay in use. */
gs_entry_t *gs_ledger_insert(gs_ledger_t *ledger, uint8_t slot, const gs_offer_t *offer);

#endif

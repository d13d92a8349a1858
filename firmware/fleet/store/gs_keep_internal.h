/* The records of gs_keep.c, for its repair and for those who read its flash. */
#ifndef GS_KEEP_INTERNAL_H
#define GS_KEEP_INTERNAL_H

#include "gs_keep.h"

#define RECORD_SAMPLE 1u
#define RECORD_NOTE 2u
#define RECORD_STAMP 3u
#define RECORD_CLASS 4u
#define RECORD_COUNTERS 5u

#define NO_ID 255u

/* The marks of a sample. */
#define HELD_OUT 1u
#define QUIET 2u
#define ANSWERED 4u

/* Return the bytes of a sample's record. */
size_t gs_keep_sample_bytes(const gs_config_t *config);

/* Return the class id of the sample at a place, or NO_ID if there is none. */
uint8_t gs_keep_id_at(const gs_keep_t *keep, uint32_t place);

/* Put the record of the sample at a place into keep->record; the second also writes it to the flash. */
void gs_keep_pack_sample(gs_keep_t *keep, uint32_t place);
gs_err_t gs_keep_write_sample(gs_keep_t *keep, uint32_t place);

#endif

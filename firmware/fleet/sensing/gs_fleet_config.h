/* What only fleets need: a block behind an image's test samples (SPEC.md 15.1). */
#ifndef GS_FLEET_CONFIG_H
#define GS_FLEET_CONFIG_H

#include "../include/gs_backbone.h"
#include "gs_config.h"

#define GS_FLEET_PEERS_MAX 64u
#define GS_FLEET_CHANNELS_MAX 64u /* of readings other than pictures and those of the front ends RAW and ROWS */
#define GS_FLEET_RAW_CHANNELS_MAX 1024u

typedef struct {
    uint32_t model; /* whose weights can be merged */
    uint32_t front;
    uint32_t channels;
    uint32_t rate_hz;
    uint32_t window;
    uint32_t step;
    uint32_t meaning;
    uint32_t background; /* a class; the number of classes: there is none */
    uint32_t round_new;
    uint32_t round_every_s;
    uint32_t peers;
    uint32_t links;
    uint32_t tells_journal;
    uint32_t home;
    const uint8_t *linked; /* u16 pairs, in the image */
    uint32_t features;     /* of a window */
    const float *mean;     /* and gain: of each feature, in the image */
    const float *gain;
    const float *tables; /* the front end's constants, in the image */
    uint32_t table_floats;
    uint32_t mean_of; /* this and the next two are the block FRONT; without it 1, 0, 0 */
    uint32_t backbone_crc;
    uint32_t options_crc;          /* of all that the features depend on beyond the words and the scaling */
    uint32_t span;                 /* readings that an answer covers */
    const gs_backbone_t *backbone; /* the program's; whoever runs the front end sets it */
    bool has_background;
    bool has_quantity;   /* the block QUANTITY */
    uint16_t fine_bytes; /* the block FINE: so many further bytes end a sample */
    uint32_t hold_ms;    /* the block HOLD; 0 without it */
    uint32_t spacing_ms; /* the block SPACING; 0 without it */
    uint32_t copies;     /* of each window that are taught beside it; whoever knows the learner sets it */
} gs_fleet_config_t;

/* Bytes of the features of a window, followed by those of its copies. */
static inline size_t gs_fleet_window_bytes(const gs_fleet_config_t *fleet)
{
    return (size_t)(1 + fleet->copies) * fleet->features + fleet->fine_bytes;
}

/* Return how many values a row of the application has. */
static inline uint32_t gs_fleet_row_values(const gs_fleet_config_t *fleet)
{
    return fleet->features - (fleet->has_quantity ? GS_QUANTITY_BYTES : 0u);
}

/* Read the block of an image that was loaded. GS_ERR_CONFIG: there is none, or word *bad_word of it (GS_FLEET_...) is out of
   range; GS_FLEET_WORDS: it is the block's length, or the block FRONT, HOLD or SPACING. */
gs_err_t gs_fleet_config_load(gs_fleet_config_t *fleet, const gs_config_t *config, uint32_t *bad_word);

/* Write the boards that are linked to board `own`, ascending, `peers` at most; returns how many. */
uint32_t gs_fleet_config_linked(const gs_fleet_config_t *fleet, uint16_t own, uint16_t *ids);

#endif

/* What an image says about the samples on which its starting weights were trained (SPEC.md 16.13).

   The block TRAINED counts them, and the block SAMPLES contains some. Either may be missing, and a malformed one is ignored. */
#ifndef GS_TRAINED_H
#define GS_TRAINED_H

#include "gs_bytes.h"
#include "gs_node.h"

#define GS_TRAINED_COURSE_PARTS 16u /* the features that describe one channel's course in time */

enum { GS_TRAINED_BACKGROUND, GS_TRAINED_COURSES, GS_TRAINED_COUNTS }; /* the words of TRAINED */

static inline uint32_t gs_trained_word(const gs_config_t *config, size_t index, uint32_t otherwise)
{
    size_t bytes;
    const uint8_t *words = gs_config_block(config, GS_BLOCK_TRAINED, &bytes);
    return bytes / sizeof(uint32_t) > index ? gs_load_u32(words + sizeof(uint32_t) * index) : otherwise;
}

/* Return the number of training samples of a class. If the image does not say, they outnumber any lessons. */
static inline uint32_t gs_trained_count(const gs_config_t *config, uint32_t label)
{
    return gs_trained_word(config, GS_TRAINED_COUNTS + (size_t)label, UINT32_MAX);
}

/* Whether the fleet reports events, between which lies a background class. */
static inline bool gs_trained_has_events(const gs_config_t *config)
{
    return gs_trained_word(config, GS_TRAINED_BACKGROUND, UINT32_MAX) < config->model.classes;
}

/* Return with how many courses a row ends. */
static inline uint32_t gs_trained_courses(const gs_config_t *config)
{
    const uint32_t courses = gs_trained_word(config, GS_TRAINED_COURSES, 0);
    return courses <= config->model.inputs / GS_TRAINED_COURSE_PARTS ? courses : 0;
}

/* Return the number of samples in the image, and their entries: each is a label and a row. */
static inline uint32_t gs_trained_samples(const gs_config_t *config, const uint8_t **entries)
{
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_SAMPLES, &bytes);
    if (bytes < sizeof(uint32_t) || gs_load_u32(block) > (bytes - sizeof(uint32_t)) / (1 + config->model.inputs)) {
        return 0;
    }
    *entries = block + sizeof(uint32_t);
    return gs_load_u32(block);
}

#endif

/* The option `check_view` of the front end `model`: a picture's signature tells whether it resembles a lesson (SPEC.md 15.2).

   The signature ends a picture's features, so it is stored and shared with each lesson. It does not depend on the backbone,
   whose features move as far between sun and cloud as between day and night. */
#ifndef GS_SIGNATURE_H
#define GS_SIGNATURE_H

#include "gs_light.h"

/* Write the signature of a picture whose sides are at least GS_SIGNATURE_SIDE_MIN. */
void gs_signature_make(gs_light_shape_t shape, const uint8_t *pixels, uint8_t signature[GS_SIGNATURE_BYTES]);

/* Compare a signature with `count` taught ones, which follow each other. Returns 0 if it matches one or there are none, and
   otherwise GS_TROUBLE_NEW_LIGHT or GS_TROUBLE_BLOCKED. */
uint32_t gs_signature_judge(const uint8_t signature[GS_SIGNATURE_BYTES], const uint8_t *taught, uint32_t count);

/* The same in steps, for taught signatures that lie in several places. A view starts as zeros. */
typedef struct {
    bool is_compared;
    bool is_match;
    bool is_uncovered;
    bool is_same_light;
} gs_view_t;

void gs_signature_compare(gs_view_t *view, const uint8_t signature[GS_SIGNATURE_BYTES], const uint8_t *taught,
                          uint32_t count);
uint32_t gs_signature_verdict(const gs_view_t *view);

#endif

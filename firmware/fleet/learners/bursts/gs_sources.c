#include "gs_sources.h"

#define SOURCES_TAINTED_RATIO 8u /* Up to one withdrawn sample in so many hardly shows in random rows. */
#define SOURCES_FRAGILE_RATIO 4u /* One present sample for so many absent ones keeps a class. */
#define SOURCES_FRAGILE_MIN 4u   /* Weights have hardly learned a class from fewer samples. */

static void sources_add(gs_sources_t *sum, gs_teacher_share_t share)
{
    if (share.is_present) {
        sum->present += share.samples;
        return;
    }
    const uint32_t of_board = share.is_given ? 0u : share.samples;
    sum->away += of_board;
    if (share.has_outline) {
        sum->outlined += share.samples;
    } else {
        sum->in_weights += share.samples;
        sum->of_boards += of_board;
    }
}

gs_sources_t gs_sources_count(const gs_teacher_share_t *shares, uint32_t teachers, uint32_t withdrawn,
                              gs_sources_t *total)
{
    gs_sources_t row = {0};
    for (uint32_t teacher = 0; teacher < teachers; ++teacher) {
        sources_add(&row, shares[teacher]);
        sources_add(total, shares[teacher]);
    }
    row.is_tainted = row.in_weights > 0 && withdrawn > 1 && withdrawn * SOURCES_TAINTED_RATIO > row.in_weights;
    row.is_fragile = row.outlined == 0 && row.in_weights >= SOURCES_FRAGILE_MIN &&
                     row.present * SOURCES_FRAGILE_RATIO < row.in_weights;
    return row;
}

/* Which parameters are the running statistics of batch normalization (SPEC.md 3.11). They are in the units of a layer's
   input, and may be many times as large as any weight, so messages keep them out of scales and norms (SPEC.md 6.17). */
#ifndef GS_STATISTICS_H
#define GS_STATISTICS_H

#include "../nn/gs_model.h"

/* The layer of the coordinate that was asked about last, which saves searching for the next one. Start with zeros. */
typedef struct {
    gs_range_t parameters;
    uint32_t tracked; /* how many of them are the W of a BATCH_NORM */
} gs_statistics_t;

/* Whether coordinate c, which is below P, is a running mean or variance. */
static inline bool gs_statistics_has(gs_statistics_t *last, const gs_model_t *model, uint32_t c)
{
    for (const gs_layer_t *layer = model->layer; c < last->parameters.first || c >= last->parameters.end; ++layer) {
        if (gs_layer_learns(layer)) {
            last->parameters = (gs_range_t){layer->at, layer->at + gs_layer_parameters(layer)};
            last->tracked = gs_layer_tracks(layer) ? layer->weights : 0;
        }
    }
    const uint32_t at = c - last->parameters.first;
    return at < last->tracked && at % GS_STATISTIC_WORDS != GS_STATISTIC_GAMMA;
}

#endif

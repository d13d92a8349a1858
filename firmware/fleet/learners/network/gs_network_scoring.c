/* Scores the weights on the board's held-out samples, one sample per step so that other work can go on.

   This happens after each round, and when the owner asks for the weights. The owner also gets the range of each layer's
   values, for which all samples are run. */
#include "gs_learner_network.h"
#include "gs_nn.h"

void gs_network_begin_scoring(gs_fleet_t *fleet, uint8_t stage)
{
    fleet->measured = fleet->asked = fleet->right = 0;
    memset(fleet->ranges, 0, 2 * sizeof(float) * fleet->config->model.layers);
    fleet->stage = stage;
}

bool gs_network_score_next(gs_fleet_t *fleet)
{
    const gs_keep_t *keep = &fleet->keep;
    while (fleet->stage == GS_NETWORK_MEASURING && fleet->measured < keep->count && !keep->held_out[fleet->measured]) {
        ++fleet->measured;
    }
    if (fleet->measured == keep->count) {
        return false;
    }
    const size_t place = fleet->measured++;
    gs_samples_t sample = fleet->config->test;
    sample.features = keep->features + place * fleet->config->row_bytes;
    if (keep->held_out[place]) {
        gossamer_guess_t guess;
        gs_fleet_enter(fleet);
        gs_fleet_answer(fleet, sample.features, &guess);
        gs_fleet_leave(fleet);
        fleet->asked += 1;
        fleet->right += guess.likeliest == keep->labels[place];
    }
    if (fleet->stage == GS_NETWORK_ANSWERING) {
        gs_fleet_enter(fleet);
        gs_nn_widen(&fleet->config->model, fleet->learned.weights, &sample, fleet->ranges, fleet->learned.scratch);
        gs_fleet_leave(fleet);
    }
    return true;
}

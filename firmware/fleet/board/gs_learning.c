/* Calls into the learner, through its table (SPEC.md 15.11). */
#include "gs_fleet_board.h"

uint32_t gs_fleet_answer(const gs_fleet_t *fleet, const uint8_t *features, gossamer_guess_t *guess)
{
    *guess = (gossamer_guess_t){.event = GOSSAMER_UNKNOWN};
    const float confidence = fleet->learner->guess(fleet, features, guess);
    const float limit = fleet->learning.unknown_below;
    guess->likeliest = guess->label;
    if (guess->round == 0) {
        guess->probability = 0.0f; /* nobody taught this board as yet */
    }
    const uint32_t trouble = fleet->learner->check_view ? fleet->learner->check_view(fleet, features) : 0;
    if (trouble || guess->verdict != GOSSAMER_VERDICT_CLEAR ||
        (limit > 0.0f && (guess->round == 0 || confidence < limit))) {
        guess->label = GOSSAMER_UNKNOWN;
    }
    return trouble;
}

void gs_fleet_see(gs_fleet_t *fleet, const uint8_t *features)
{
    if (fleet->learner->see) {
        fleet->learner->see(fleet, features);
    }
}

gossamer_err_t gs_fleet_forget(gs_fleet_t *fleet, uint16_t board)
{
    gs_fleet_enter(fleet);
    const gossamer_err_t err = fleet->learner->forget ? fleet->learner->forget(fleet, board) : GOSSAMER_NO_USE;
    gs_fleet_leave(fleet);
    return err;
}

gossamer_err_t gs_fleet_undo(gs_fleet_t *fleet)
{
    gs_fleet_enter(fleet);
    const gossamer_err_t err = fleet->learner->undo ? fleet->learner->undo(fleet) : GOSSAMER_NO_USE;
    gs_fleet_leave(fleet);
    return err;
}

gossamer_err_t gs_fleet_normal(gs_fleet_t *fleet, uint32_t for_ms)
{
    gs_fleet_enter(fleet);
    const gossamer_err_t err = fleet->learner->normal ? fleet->learner->normal(fleet, for_ms) : GOSSAMER_NO_USE;
    gs_fleet_leave(fleet);
    return gs_signals_result(fleet, err);
}

#include "gs_turns.h"

static gs_turn_t *oldest;

static gs_turn_t **link_to(const gs_turn_t *turn)
{
    gs_turn_t **link = &oldest;
    while (*link != turn) {
        link = &(*link)->next;
    }
    return link;
}

void gs_turns_add(gs_turn_t *turn)
{
    turn->next = NULL;
    *link_to(NULL) = turn;
}

void gs_turns_remove(gs_turn_t *turn)
{
    *link_to(turn) = turn->next;
    turn->handle = NULL;
}

gs_turn_t *gs_turns_find(TaskHandle_t handle)
{
    gs_turn_t *turn = oldest;
    while (turn && turn->handle != handle) {
        turn = turn->next;
    }
    return turn;
}

void gs_turns_rank(gs_turn_t *turn, UBaseType_t priority, BaseType_t core)
{
    turn->priority = priority;
    turn->core = core;
    turn->is_ranked = true;
}

UBaseType_t gs_turns_priority(const gs_turn_t *turn)
{
    UBaseType_t priority = turn->priority;
    for (const gs_turn_t *waiter = oldest; waiter; waiter = waiter->next) {
        if (waiter->wait.mutex && waiter->priority > priority &&
            xQueueGetMutexHolder(waiter->wait.mutex) == turn->handle) {
            priority = waiter->priority;
        }
    }
    return priority;
}

static uint64_t ready_us(const gs_turn_t *turn, uint64_t present_us)
{
    const gs_wait_t *const wait = &turn->wait;
    if (turn->is_suspended) {
        return GS_NEVER;
    }
    return wait->due_us > present_us && wait->is_done && wait->is_done(wait->ctx) ? present_us : wait->due_us;
}

bool gs_turns_is_ready(const gs_turn_t *turn, uint64_t present_us)
{
    return ready_us(turn, present_us) <= present_us;
}

/* Two tasks compete if they can share a core, or wait for the same object. */
static bool compete(const gs_turn_t *a, const gs_turn_t *b)
{
    return a->core == b->core || a->core == tskNO_AFFINITY || b->core == tskNO_AFFINITY ||
           (a->wait.ctx && a->wait.ctx == b->wait.ctx);
}

bool gs_turns_is_outranked(const gs_turn_t *turn, uint64_t present_us)
{
    for (const gs_turn_t *other = oldest; other && turn->is_ranked; other = other->next) {
        if (other != turn && other->is_ranked && compete(turn, other) && gs_turns_is_ready(other, present_us) &&
            gs_turns_priority(other) > gs_turns_priority(turn)) {
            return true;
        }
    }
    return false;
}

static bool has_waited_longer(const gs_turn_t *a, const gs_turn_t *b)
{
    return a->ready_us != b->ready_us ? a->ready_us < b->ready_us : a->wait.ticket < b->wait.ticket;
}

gs_turn_t *gs_turns_next(uint64_t *present_us, uint64_t last_us)
{
    uint64_t first_us = GS_NEVER;
    for (gs_turn_t *turn = oldest; turn; turn = turn->next) {
        turn->ready_us = ready_us(turn, *present_us);
        first_us = turn->ready_us < first_us ? turn->ready_us : first_us;
    }
    if (first_us > last_us) {
        return NULL;
    }
    *present_us = first_us > *present_us ? first_us : *present_us;
    gs_turn_t *chosen = NULL;
    for (gs_turn_t *turn = oldest; turn; turn = turn->next) {
        if (turn->ready_us <= *present_us && (!chosen || has_waited_longer(turn, chosen)) &&
            !gs_turns_is_outranked(turn, *present_us)) {
            chosen = turn;
        }
    }
    if (chosen) {
        chosen->wait = (gs_wait_t){.due_us = GS_NEVER};
    }
    return chosen;
}

void gs_turns_resume_at(uint64_t us)
{
    for (gs_turn_t *turn = oldest; turn; turn = turn->next) {
        if (turn->priority == GS_INTERRUPT_PRIORITY && turn->wait.is_done && turn->wait.due_us > us) {
            turn->wait.due_us = us;
        }
    }
}

void gs_turns_halt(void)
{
    for (gs_turn_t *turn = oldest; turn; turn = turn->next) {
        turn->is_suspended = true;
    }
}

#include "gs_gossip.h"

#include "gs_bytes.h"

#define GOSSIP_GREETING_MS 500u /* the first interval between greetings */
#define GOSSIP_LATE_MS 1000u    /* by which a greeting at rest is put off */
#define GOSSIP_LOOK_MS 1000u    /* between two looks at who is still there */
#define GOSSIP_CROWD 8u         /* Each further so many boards in reach add the first intervals once more, */
#define GOSSIP_CROWD_MS 250u    /* and this time to the wait before a first message. */

static uint32_t gossip_now(const gs_gossip_t *gossip)
{
    return gossip->host.now_ms(gossip->host.ctx);
}

uint32_t gs_gossip_stretch(const gs_gossip_t *gossip, uint32_t ms)
{
    return ms * (1 + gossip->boards / GOSSIP_CROWD);
}

/* Draw a time in the second half of an interval, so that boards with the same news do not all speak at once. */
static uint32_t gossip_draw_time(gs_gossip_t *gossip, uint32_t interval_ms)
{
    gossip->random = gossip->random * 1664525u + 1013904223u;
    return gossip_now(gossip) + interval_ms - (uint32_t)((uint64_t)gossip->random * (interval_ms / 2) >> 32);
}

/* --- contacts --------------------------------------------------------------------------------------------------- */

static gs_contact_t *topic_find(gs_topic_t *topic, uint16_t board)
{
    for (uint32_t i = 0; i < topic->count; ++i) {
        if (topic->contacts[i].id == board) {
            return &topic->contacts[i];
        }
    }
    return NULL;
}

/* In a full table, a board that has left gives way, and to a neighbour also one that is there. */
static gs_contact_t *topic_find_place(gs_topic_t *topic, bool is_for_neighbour)
{
    if (topic->count < GS_GOSSIP_CONTACTS) {
        return &topic->contacts[topic->count++];
    }
    gs_contact_t *present = NULL;
    for (gs_contact_t *contact = topic->contacts; contact < topic->contacts + topic->count; ++contact) {
        if (contact->is_neighbour) {
            continue;
        }
        if (!gs_around_has(topic->gossip->host.around, contact->id)) {
            return contact;
        }
        present = contact;
    }
    return is_for_neighbour ? present : NULL;
}

/* Find or add a board. Returns NULL if it gets no place. */
static gs_contact_t *topic_admit(gs_topic_t *topic, uint16_t board, bool is_neighbour)
{
    gs_contact_t *contact = topic_find(topic, board);
    const bool is_allowed = is_neighbour || topic->kind->is_command || !topic->gossip->host.is_confined;
    if (!contact && is_allowed && (contact = topic_find_place(topic, is_neighbour))) {
        *contact = (gs_contact_t){.id = board, .is_new = true};
    }
    return contact;
}

/* Whether a board is met and checked, and is still told after it has left. */
static bool topic_attends_to(const gs_topic_t *topic, const gs_contact_t *contact)
{
    return contact->is_neighbour || topic->kind->is_command;
}

/* Give a board a reason to be told, at `at_ms` at the latest, and begin its intervals again. */
static void contact_owe(gs_contact_t *contact, gs_duty_t duty, uint32_t at_ms)
{
    if (contact->duty == GS_DUTY_NONE) {
        contact->timer.due_ms = at_ms;
    }
    gs_trickle_restart(&contact->timer, at_ms);
    if (duty > contact->duty) {
        contact->duty = (uint8_t)duty;
    }
}

/* In a crowd, a board waits before it passes news on, so that the board that it comes from gets the channel first. */
static uint32_t topic_soon(const gs_topic_t *topic)
{
    const gs_gossip_t *gossip = topic->gossip;
    return gossip_now(gossip) + topic->kind->lead_ms + gossip->boards / GOSSIP_CROWD * GOSSIP_CROWD_MS;
}

static gs_trickle_pace_t topic_pace(const gs_topic_t *topic)
{
    gs_trickle_pace_t pace = topic->kind->pace;
    pace.first_ms = gs_gossip_stretch(topic->gossip, pace.first_ms);
    return pace;
}

/* --- rule 1: changes go to the neighbours ----------------------------------------------------------------------- */

static bool gossip_lists(const uint16_t *ids, uint32_t count, uint16_t board)
{
    while (count > 0 && ids[count - 1] != board) {
        --count;
    }
    return count > 0;
}

static void topic_set_neighbours(gs_topic_t *topic, const uint16_t *ids, uint32_t count)
{
    for (gs_contact_t *contact = topic->contacts; contact < topic->contacts + topic->count; ++contact) {
        const bool was_neighbour = contact->is_neighbour;
        contact->is_neighbour = was_neighbour && gossip_lists(ids, count, contact->id);
        const bool is_dropped = was_neighbour || !gs_around_has(topic->gossip->host.around, contact->id);
        if (is_dropped && !topic_attends_to(topic, contact)) {
            contact->duty = GS_DUTY_NONE;
        }
    }
    for (uint32_t i = 0; i < count; ++i) {
        gs_contact_t *contact = topic_admit(topic, ids[i], true);
        if (contact && !contact->is_neighbour) {
            contact->is_neighbour = true;
            contact_owe(contact, GS_DUTY_NEWS, topic_soon(topic));
        }
    }
}

static void gossip_look_around(gs_gossip_t *gossip)
{
    uint16_t ids[GS_GOSSIP_CONTACTS];
    const uint32_t count = gossip->host.neighbours(gossip->host.ctx, ids);
    gossip->looked_ms = gossip_now(gossip);
    gossip->boards = 1 + gs_around_count_present(gossip->host.around);
    for (uint32_t number = 0; number < GS_TOPICS; ++number) {
        if (gossip->topics[number]) {
            topic_set_neighbours(gossip->topics[number], ids, count);
        }
    }
}

void gs_gossip_meet(gs_gossip_t *gossip, uint16_t board)
{
    gossip_look_around(gossip);
    for (uint32_t number = 0; number < GS_TOPICS; ++number) {
        gs_topic_t *topic = gossip->topics[number];
        gs_contact_t *contact = topic ? topic_admit(topic, board, false) : NULL;
        if (!contact) {
            continue;
        }
        contact->is_new = true;
        contact->difference = 0;
        if (topic_attends_to(topic, contact)) {
            contact_owe(contact, contact->is_neighbour ? GS_DUTY_NEWS : GS_DUTY_CHECK, topic_soon(topic));
        }
    }
}

static void topic_announce(gs_topic_t *topic, gs_contact_t *contact, uint32_t at_ms)
{
    contact_owe(contact, topic->kind->is_command ? GS_DUTY_COMMAND : GS_DUTY_NEWS, at_ms);
}

void gs_topic_tell_neighbour(gs_topic_t *topic, uint16_t board)
{
    gs_contact_t *contact = topic_find(topic, board);
    if (contact && contact->is_neighbour) {
        topic_announce(topic, contact, topic_soon(topic));
    }
}

void gs_topic_tell_neighbours(gs_topic_t *topic)
{
    for (uint32_t i = 0; i < topic->count; ++i) {
        if (topic->contacts[i].is_neighbour) {
            topic_announce(topic, &topic->contacts[i], topic_soon(topic));
        }
    }
}

void gs_topic_tell_everybody(gs_topic_t *topic)
{
    for (uint32_t i = 0; i < topic->count; ++i) {
        topic_announce(topic, &topic->contacts[i], gossip_now(topic->gossip));
    }
}

/* Two boards can differ for good, so an answer that differs does not shorten the intervals again. */
void gs_topic_hear(gs_topic_t *topic, uint16_t board, bool agrees)
{
    gs_contact_t *contact = topic_admit(topic, board, false);
    topic->has_agreement = topic->has_agreement || agrees;
    if (contact && agrees) {
        contact->duty = GS_DUTY_NONE;
        contact->is_new = false;
    } else if (contact && contact->duty == GS_DUTY_NONE) {
        contact_owe(contact, GS_DUTY_NEWS, gossip_now(topic->gossip) + topic_pace(topic).first_ms);
    } else if (contact && contact->duty < GS_DUTY_NEWS) {
        contact->duty = GS_DUTY_NEWS;
    }
}

void gs_topic_overhear(gs_topic_t *topic, uint16_t board)
{
    gs_topic_hear(topic, board, true);
    if (topic->witnesses_count == GS_GOSSIP_WITNESSES ||
        gossip_lists(topic->witnesses, topic->witnesses_count, board)) {
        return;
    }
    topic->witnesses[topic->witnesses_count++] = board;
    for (gs_contact_t *contact = topic->contacts; contact < topic->contacts + topic->count; ++contact) {
        if (topic->witnesses_count == GS_GOSSIP_WITNESSES && contact->has_digest && contact->difference == 0) {
            contact->duty = GS_DUTY_NONE;
        }
    }
}

bool gs_topic_is_settled(const gs_topic_t *topic)
{
    bool has_neighbours = false;
    for (const gs_contact_t *contact = topic->contacts; contact < topic->contacts + topic->count; ++contact) {
        if (contact->is_neighbour && contact->duty != GS_DUTY_NONE) {
            return false;
        }
        has_neighbours |= contact->is_neighbour;
    }
    return has_neighbours;
}

/* --- rule 2: greetings carry the digests ------------------------------------------------------------------------ */

/* The greeting serves all topics, so it has the pace of the most demanding one. */
static gs_trickle_pace_t gossip_greeting_pace(const gs_gossip_t *gossip)
{
    gs_trickle_pace_t pace = {gs_gossip_stretch(gossip, GOSSIP_GREETING_MS), GS_GOSSIP_REST_MS, 1};
    for (uint32_t number = 0; number < GS_TOPICS; ++number) {
        if (gs_gossip_digest(gossip, number) && gossip->topics[number]->kind->greeting_ms < pace.longest_ms) {
            pace.longest_ms = gossip->topics[number]->kind->greeting_ms;
        }
    }
    return pace;
}

static void gossip_greet_by(gs_gossip_t *gossip, uint32_t at_ms)
{
    if (!gossip->is_greeting) {
        gossip->is_greeting = true;
        gossip->greeting.due_ms = at_ms;
    }
    gs_trickle_hasten(&gossip->greeting, at_ms);
}

void gs_gossip_greet(gs_gossip_t *gossip)
{
    gossip_greet_by(gossip, gossip_now(gossip));
}

void gs_gossip_greet_within(gs_gossip_t *gossip, uint32_t ms)
{
    gossip_greet_by(gossip, gossip_draw_time(gossip, gs_gossip_stretch(gossip, ms)));
}

void gs_gossip_restart_greetings(gs_gossip_t *gossip)
{
    gossip->greeting.ticks = 0;
    gossip_greet_by(gossip, gossip_draw_time(gossip, gossip_greeting_pace(gossip).first_ms));
}

/* The next greeting comes a little late, so that the one after it gives way to the board's own again. */
void gs_gossip_count_greeting(gs_gossip_t *gossip)
{
    const gs_trickle_pace_t pace = gossip_greeting_pace(gossip);
    if (pace.longest_ms < GS_GOSSIP_REST_MS && gs_trickle_interval_ms(&gossip->greeting, pace) == pace.longest_ms) {
        gossip->greeting.due_ms = gossip_now(gossip) + pace.longest_ms + GOSSIP_LATE_MS;
    }
}

static void gossip_send_greeting(gs_gossip_t *gossip)
{
    const gs_trickle_pace_t pace = gossip_greeting_pace(gossip);
    const uint32_t interval_ms = gs_trickle_interval_ms(&gossip->greeting, pace);
    const bool has_grown = interval_ms == pace.longest_ms;
    gossip->is_greeting = interval_ms < GS_GOSSIP_REST_MS;
    gs_trickle_tick(&gossip->greeting,
                    has_grown ? gossip_now(gossip) + interval_ms : gossip_draw_time(gossip, interval_ms));
    gs_airtime_spend(&gossip->airtime, 1, gossip->host.greet(gossip->host.ctx));
}

uint32_t gs_gossip_digest(const gs_gossip_t *gossip, gs_topic_number_t number)
{
    const gs_topic_t *topic = gossip->topics[number];
    return topic && topic->kind->greeting_ms > 0 ? topic->keyed_digest | 1u : 0;
}

/* Greetings are not encrypted, and a CRC would give away a small state, such as one short row or a command. */
static void topic_set_digest(gs_topic_t *topic, uint32_t digest)
{
    uint8_t message[5] = {'d'}; /* No frame, and no purpose of a derived key, has this length. */
    uint8_t tag[GS_SHA256_BYTES];
    gs_store_u32(message + 1, digest);
    gs_hmac(topic->gossip->host.key, message, sizeof message, tag);
    topic->digest = digest;
    topic->keyed_digest = gs_load_u32(tag);
}

void gs_topic_update(gs_topic_t *topic, uint32_t digest)
{
    if (digest == topic->digest) {
        return;
    }
    topic_set_digest(topic, digest);
    topic->witnesses_count = 0;
    topic->has_agreement = false;
    for (gs_contact_t *contact = topic->contacts; contact < topic->contacts + topic->count; ++contact) {
        contact->difference = 0; /* This may be the very change that its greeting showed. The next one will tell. */
        if (contact->duty == GS_DUTY_DOUBT) {
            contact->duty = contact->is_new && topic_attends_to(topic, contact) ? GS_DUTY_CHECK : GS_DUTY_NONE;
        }
    }
    gs_topic_tell_neighbours(topic);
    if (topic->kind->greeting_ms > 0) {
        gs_gossip_restart_greetings(topic->gossip);
    }
}

void gs_gossip_hear_digest(gs_gossip_t *gossip, gs_topic_number_t number, uint16_t board, uint32_t digest)
{
    gs_topic_t *topic = gossip->topics[number];
    const uint32_t own = gs_gossip_digest(gossip, number);
    gs_contact_t *contact = own ? topic_admit(topic, board, false) : NULL;
    if (!contact) {
        return;
    }
    const uint32_t difference = digest ? digest ^ own : 0;
    const uint32_t soon_ms = gossip_draw_time(gossip, topic_pace(topic).first_ms);
    if (digest == own && !(contact->is_new && topic_attends_to(topic, contact))) {
        contact->duty = GS_DUTY_NONE;
    } else if (difference != 0 && difference != contact->difference && contact->duty <= GS_DUTY_DOUBT) {
        contact_owe(contact, GS_DUTY_DOUBT, soon_ms);
    } else if (contact->duty != GS_DUTY_NONE) {
        gs_trickle_hasten(&contact->timer, soon_ms); /* It is in reach now. */
    }
    contact->difference = difference;
    contact->has_digest = digest != 0;
    topic->has_agreement = topic->has_agreement || digest == own;
}

bool gs_topic_is_known_to(gs_topic_t *topic, uint16_t board)
{
    const gs_contact_t *contact = topic_find(topic, board);
    return contact && contact->has_digest;
}

bool gs_topic_was_greeted_alike(gs_topic_t *topic, uint16_t board)
{
    const gs_contact_t *contact = topic_find(topic, board);
    return contact && contact->has_digest && contact->difference == 0;
}

/* --- rule 3: checks without a reason ---------------------------------------------------------------------------- */

static void topic_check_next(gs_topic_t *topic, uint32_t now_ms)
{
    uint32_t audience = 0;
    for (uint32_t i = 0; i < topic->count; ++i) {
        audience += topic_attends_to(topic, &topic->contacts[i]);
    }
    if (audience == 0 || now_ms - topic->checked_ms < topic->kind->check_ms / audience) {
        return;
    }
    topic->checked_ms = now_ms;
    gs_contact_t *contact;
    do {
        contact = &topic->contacts[topic->checks++ % topic->count];
    } while (!topic_attends_to(topic, contact));
    if (contact->duty == GS_DUTY_NONE && (!contact->has_digest || topic->kind->is_command)) {
        contact_owe(contact, GS_DUTY_CHECK, now_ms);
    }
}

/* --- rule 4: one budget ----------------------------------------------------------------------------------------- */

/* A board that is to be told about a topic. */
typedef struct {
    gs_topic_t *topic;
    gs_contact_t *contact;
} gossip_errand_t;

/* When news spreads among boards that all hear each other, most greetings differ for a while. One doubt at a time is enough. */
static bool topic_is_due(const gs_topic_t *topic, const gs_contact_t *contact, uint32_t now_ms)
{
    return contact->duty != GS_DUTY_NONE && gs_trickle_is_due(&contact->timer, now_ms) &&
           (contact->duty != GS_DUTY_DOUBT || now_ms - topic->doubted_ms >= topic_pace(topic).first_ms);
}

static bool contact_goes_before(const gs_contact_t *contact, const gs_contact_t *other, uint32_t now_ms)
{
    if (contact->duty != other->duty) {
        return contact->duty > other->duty;
    }
    return now_ms - contact->timer.due_ms > now_ms - other->timer.due_ms;
}

/* The contact is NULL if nothing is due. */
static gossip_errand_t gossip_choose_errand(const gs_gossip_t *gossip, uint32_t now_ms)
{
    gossip_errand_t best = {0};
    for (uint32_t number = 0; number < GS_TOPICS; ++number) {
        gs_topic_t *topic = gossip->topics[number];
        for (uint32_t i = 0; topic && i < topic->count; ++i) {
            gs_contact_t *contact = &topic->contacts[i];
            if (topic_is_due(topic, contact, now_ms) &&
                (!best.contact || contact_goes_before(contact, best.contact, now_ms))) {
                best = (gossip_errand_t){topic, contact};
            }
        }
    }
    return best;
}

/* Decide when a board that has just been told is told again. One that never answers is at last only checked. */
static void topic_schedule(gs_topic_t *topic, gs_contact_t *contact, uint32_t now_ms)
{
    const gs_topic_kind_t *kind = topic->kind;
    gs_trickle_t *timer = &contact->timer;
    const bool is_lost = timer->ticks == UINT8_MAX;
    gs_trickle_tick(timer, now_ms + (is_lost ? kind->check_ms : gs_trickle_interval_ms(timer, topic_pace(topic))));
    if (contact->duty == GS_DUTY_DOUBT) {
        topic->doubted_ms = now_ms;
    }
    if (kind->blind_tells > 0 && (timer->ticks == kind->blind_tells || contact->duty == GS_DUTY_CHECK)) {
        contact->duty = GS_DUTY_NONE;
    } else if (contact->duty == GS_DUTY_COMMAND && timer->ticks == kind->pace.repeats) {
        contact->duty = GS_DUTY_NEWS;
    }
}

void gs_gossip_pay(gs_gossip_t *gossip, size_t bytes)
{
    gs_airtime_spend(&gossip->airtime, 1, bytes);
}

static bool topic_tell(gs_topic_t *topic, gs_contact_t *contact, uint32_t now_ms)
{
    const size_t bytes = topic->kind->tell(topic->owner, contact->id);
    if (bytes == 0) {
        contact->timer.due_ms = topic_soon(topic);
        return false;
    }
    gs_airtime_spend(&topic->gossip->airtime, topic->kind->blind_tells > 0 ? 1 : 2, bytes); /* with the answer */
    topic_schedule(topic, contact, now_ms);
    return true;
}

bool gs_gossip_work(gs_gossip_t *gossip)
{
    const uint32_t now_ms = gossip_now(gossip);
    if (now_ms - gossip->looked_ms >= GOSSIP_LOOK_MS) {
        gossip_look_around(gossip);
        for (uint32_t number = 0; number < GS_TOPICS; ++number) {
            if (gossip->topics[number]) {
                topic_check_next(gossip->topics[number], now_ms);
            }
        }
    }
    /* A full table hides how many boards share the channel, so those that need it least take the smallest share. */
    const bool stands_back = gossip->is_bystander && gossip->boards > GS_AROUND_MAX;
    gs_airtime_earn(&gossip->airtime, stands_back ? GS_AIRTIME_US_PER_MS : gossip->boards, now_ms);
    const gossip_errand_t errand = gossip_choose_errand(gossip, now_ms);
    if (errand.contact && errand.contact->duty == GS_DUTY_COMMAND) {
        return topic_tell(errand.topic, errand.contact, now_ms);
    }
    if (!gs_airtime_is_left(&gossip->airtime)) {
        return false;
    }
    if (gossip->is_greeting && gs_trickle_is_due(&gossip->greeting, now_ms)) {
        gossip_send_greeting(gossip);
        return true;
    }
    return errand.contact && topic_tell(errand.topic, errand.contact, now_ms);
}

/* --- starting --------------------------------------------------------------------------------------------------- */

void gs_gossip_open(gs_gossip_t *gossip, const gs_gossip_host_t *host, uint32_t seed)
{
    *gossip = (gs_gossip_t){.host = *host, .greeting.ticks = UINT8_MAX, .boards = 1, .random = seed};
    gossip->looked_ms = gossip_now(gossip) - GOSSIP_LOOK_MS;
}

void gs_topic_open(gs_topic_t *topic, gs_gossip_t *gossip, gs_topic_number_t number, const gs_topic_kind_t *kind,
                   void *owner)
{
    topic->gossip = gossip;
    topic->kind = kind;
    topic->owner = owner;
    topic->checked_ms = gossip_now(gossip);
    topic_set_digest(topic, 0);
    gossip->topics[number] = topic;
    if (kind->greeting_ms > 0) {
        gs_gossip_restart_greetings(gossip); /* Otherwise one lost greeting would leave this board out for a minute. */
    }
}

#include "gs_asking.h"

#include "../services/gs_seal.h"
#include "../services/gs_services.h"
#include "gs_nn.h"
#include "gs_voters.h"

#define ASKING_FORMAT 1u
#define QUESTION_HEAD_BYTES 6u /* u32 number, u8 likeliest class, u8 the next; the features follow */
#define ANSWER_HEAD_BYTES (GS_NONCE_BYTES + 4u + 1u) /* the nonce of the asker's start, u32 number, u8 kind */
#define MINUTE_MS 60000u
#define TELL_COUNTS_MS 10000u
#define NO_LABEL GOSSAMER_UNKNOWN

/* Who answers, as bits: a board has that of its number. */
#define FROM_MODEL (1u << GS_VOTERS_MAX)
#define FROM_PERSON (FROM_MODEL << 1)

/* The words of the note ASKING, counted from the start. */
enum { N_ASKED, N_IN_TIME, N_WITHHELD, N_LATE, N_REPEATED, N_INVALID, N_COMPARED, N_DIFFERENT, ASKING_COUNTS };

typedef struct {
    uint32_t window; /* recent.count when it was the newest */
    uint32_t asked_ms;
    uint32_t sample;  /* the number of the sample that it became; 0: none */
    uint32_t awaited; /* boards that were asked; 0: the owner was, or it is not sent yet */
    uint32_t heard;
    gossamer_guess_t guess; /* the board's own, and how many answers are added up */
    uint8_t runner_up;
    uint8_t by_model; /* this and the next: a label, or NO_LABEL */
    uint8_t by_person;
    bool is_unlearned; /* it has a label that is not among the samples yet */
} question_t;

struct gs_asking {
    float below;
    uint32_t wait_ms;
    uint32_t most_a_minute;
    bool learns;
    gs_voters_t voters;

    /* Behind the guard. Question n has place n % GS_QUESTIONS_KEPT of the three arrays. */
    question_t questions[GS_QUESTIONS_KEPT];
    uint8_t *features;
    int32_t *sums;
    uint32_t counts[ASKING_COUNTS];
    uint32_t sent;   /* questions */
    uint32_t closed; /* likewise */
    uint32_t minute_ms;
    uint32_t in_minute;

    /* Of the task that learns. */
    uint32_t told[ASKING_COUNTS];
    uint32_t told_ms;
    gs_reassembly_t fragments;
    float *scratch;
    uint8_t *question; /* a message */
    uint8_t *answer;   /* likewise */
    uint8_t *sealed;
    uint8_t *frame;
};

/* --- starting --------------------------------------------------------------------------------------------------- */

enum { A_SELF, A_FEATURES, A_SUMS, A_SCRATCH, A_QUESTION, A_ANSWER, A_SEALED, A_FRAME, A_PLACES, A_HELD, ASKING_PARTS };

static size_t longest_answer_bytes(const gs_config_t *config)
{
    return ANSWER_HEAD_BYTES + gs_voters_body_bytes(GS_ANSWER_LOGITS, config->model.classes);
}

static size_t longest_sealed_bytes(const gs_config_t *config)
{
    const size_t question = QUESTION_HEAD_BYTES + config->row_bytes;
    return GS_SEAL_BYTES + (question > longest_answer_bytes(config) ? question : longest_answer_bytes(config));
}

static uint32_t asking_places(const gs_config_t *config)
{
    return longest_sealed_bytes(config) > gs_wire_room(config->mtu, true) ? config->reassembly : 0;
}

static size_t list_asking_parts(const gs_config_t *config, const gs_voters_t *voters, size_t parts[ASKING_PARTS])
{
    parts[A_SELF] = sizeof(gs_asking_t);
    parts[A_FEATURES] = (size_t)GS_QUESTIONS_KEPT * config->row_bytes;
    parts[A_SUMS] = (size_t)GS_QUESTIONS_KEPT * config->model.classes * sizeof(int32_t);
    parts[A_SCRATCH] = voters->count ? gs_nn_scratch_floats(&voters->model, 1) * sizeof(float) : 0;
    parts[A_QUESTION] = QUESTION_HEAD_BYTES + config->row_bytes;
    parts[A_ANSWER] = longest_answer_bytes(config);
    parts[A_SEALED] = longest_sealed_bytes(config);
    parts[A_FRAME] = GS_HEADER_BYTES + parts[A_SEALED] + GS_TAG_BYTES;
    parts[A_PLACES] = asking_places(config) * sizeof(gs_place_t);
    parts[A_HELD] = asking_places(config) * parts[A_SEALED];
    return gs_parts_align(parts, ASKING_PARTS);
}

/* The block ASKING: u32 format, f32 below, u32 wait_ms, u32 most_a_minute, u32 learn. */
static bool is_valid_block(const uint8_t *block, size_t bytes)
{
    return bytes == 20 && gs_load_u32(block) == ASKING_FORMAT && gs_load_f32(block + 4) > 0.0f &&
           gs_load_f32(block + 4) <= 1.0f && gs_load_u32(block + 8) >= 2 * GS_ASKING_POLL_MS &&
           gs_load_u32(block + 8) <= MINUTE_MS && gs_load_u32(block + 16) <= 1;
}

/* A function of its own, so that a board that never asks does not need stack for a model. 0: the voters are not valid. */
static size_t measure_asking(const gs_config_t *config)
{
    gs_voters_t voters;
    size_t parts[ASKING_PARTS];
    return gs_voters_load(&voters, config) ? list_asking_parts(config, &voters, parts) : 0;
}

bool gs_asking_bytes(const gs_config_t *config, size_t *bytes)
{
    size_t block_bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_ASKING, &block_bytes);
    *bytes = block && is_valid_block(block, block_bytes) && config->model.classes > 1 ? measure_asking(config) : 0;
    return !block || *bytes > 0;
}

void gs_asking_open(gs_fleet_t *fleet, void *memory)
{
    const gs_config_t *config = fleet->config;
    gs_asking_t *asking = memory;
    size_t parts[ASKING_PARTS];
    void *at[ASKING_PARTS];
    size_t bytes;
    const uint8_t *block = gs_config_block(config, GS_BLOCK_ASKING, &bytes);
    if (!block) {
        return;
    }
    asking->below = gs_load_f32(block + 4);
    asking->wait_ms = gs_load_u32(block + 8);
    asking->most_a_minute = gs_load_u32(block + 12);
    asking->learns = gs_load_u32(block + 16);
    (void)gs_voters_load(&asking->voters, config);
    (void)list_asking_parts(config, &asking->voters, parts);
    gs_parts_place(parts, ASKING_PARTS, memory, at);
    asking->features = at[A_FEATURES];
    asking->sums = at[A_SUMS];
    asking->scratch = at[A_SCRATCH];
    asking->question = at[A_QUESTION];
    asking->answer = at[A_ANSWER];
    asking->sealed = at[A_SEALED];
    asking->frame = at[A_FRAME];
    gs_reassembly_init(&asking->fragments, at[A_PLACES], at[A_HELD], longest_sealed_bytes(config),
                       asking_places(config));
    fleet->around.pinned = (uint16_t)asking->voters.count;
    fleet->asking = asking;
}

/* --- questions and their labels, behind the guard --------------------------------------------------------------- */

static question_t *question_at(const gs_fleet_t *fleet, uint32_t number)
{
    return &fleet->asking->questions[number % GS_QUESTIONS_KEPT];
}

static uint8_t *question_features(const gs_fleet_t *fleet, const question_t *question)
{
    return fleet->asking->features + (size_t)(question - fleet->asking->questions) * fleet->config->row_bytes;
}

static int32_t *sums_of(const gs_fleet_t *fleet, const question_t *question)
{
    return fleet->asking->sums + (size_t)(question - fleet->asking->questions) * fleet->config->model.classes;
}

/* NULL: the window has left the recent ones, or the place never had a question. */
static gs_recent_window_t *question_window(const gs_fleet_t *fleet, const question_t *question)
{
    const gs_recent_t *recent = &fleet->recent;
    const bool is_held = question->window && recent->count - question->window < recent->places;
    return is_held ? &recent->windows[(question->window - 1) % recent->places] : NULL;
}

/* Count a question against the limit; returns whether it may be asked. */
static bool take_asking_turn(gs_asking_t *asking, uint32_t now_ms)
{
    const uint32_t asked = asking->counts[N_ASKED];
    if (asking->in_minute == 0 || now_ms - asking->minute_ms >= MINUTE_MS) {
        asking->minute_ms = now_ms;
        asking->in_minute = 0;
    }
    const bool may = asking->in_minute < asking->most_a_minute && asked - asking->closed < GS_QUESTIONS_KEPT &&
                     asked - asking->sent < GS_QUESTIONS_KEPT;
    asking->in_minute += may;
    asking->counts[N_WITHHELD] += !may;
    return may;
}

void gs_asking_see(gs_fleet_t *fleet, gossamer_guess_t *guess)
{
    gs_asking_t *asking = fleet->asking;
    if (!asking || (asking->below < 1.0f && 2.0f * guess->probability - 1.0f >= asking->below)) {
        return; /* all other classes together are not likely enough, so the network need not run again */
    }
    const gs_config_t *config = fleet->config;
    const uint8_t *features = gs_recent_features(&fleet->recent, gs_recent_newest(&fleet->recent));
    gs_best_two_t best = {{NO_LABEL, NO_LABEL}, {0.0f, 0.0f}};
    if (guess->round > 0) {
        best = gs_voters_best_two(&config->model, fleet->learned.weights, config, features, fleet->room);
    }
    const bool is_sure = asking->below < 1.0f && best.probability[0] - best.probability[1] >= asking->below;
    if (is_sure || !take_asking_turn(asking, gs_fleet_now(fleet))) {
        return;
    }
    question_t *question = question_at(fleet, asking->counts[N_ASKED]++);
    guess->is_asked = true;
    *question = (question_t){.window = fleet->recent.count,
                             .asked_ms = gs_fleet_now(fleet),
                             .guess = *guess,
                             .runner_up = best.label[1],
                             .by_model = NO_LABEL,
                             .by_person = NO_LABEL};
    question->guess.event = GOSSAMER_UNKNOWN;
    memcpy(question_features(fleet, question), features, config->row_bytes);
    memset(sums_of(fleet, question), 0, config->model.classes * sizeof(int32_t));
    gs_recent_newest(&fleet->recent)->is_named = true; /* it must not become background beside its answer */
}

/* `whose` is the question's by_model or by_person. The first labels of both are compared, and a person's stands. */
static void give_label(gs_asking_t *asking, question_t *question, uint8_t *whose, uint8_t label)
{
    const bool is_first = *whose == NO_LABEL;
    *whose = label;
    if (is_first && question->by_model != NO_LABEL && question->by_person != NO_LABEL) {
        asking->counts[N_COMPARED] += 1;
        asking->counts[N_DIFFERENT] += question->by_model != question->by_person;
    }
    question->is_unlearned |= asking->learns && (whose == &question->by_person || question->by_person == NO_LABEL);
}

void gs_asking_label(gs_fleet_t *fleet, const gs_recent_window_t *window, uint8_t label)
{
    for (uint32_t place = 0; fleet->asking && place < GS_QUESTIONS_KEPT; ++place) {
        question_t *question = question_at(fleet, place);
        if (question_window(fleet, question) == window) {
            give_label(fleet->asking, question, &question->by_person, label);
            question->sample = window->number;
            question->is_unlearned = false;
        }
    }
}

/* Make a sample of one labelled question. Half of the waiting places stay free for the application's labels. */
static void learn_one(gs_fleet_t *fleet)
{
    for (uint32_t i = 0; i < GS_QUESTIONS_KEPT && fleet->wishes_count < GS_FLEET_WISHES / 2; ++i) {
        question_t *question = question_at(fleet, fleet->asking->counts[N_ASKED] + i);
        if (question->is_unlearned) {
            const bool is_answer = question->by_person == NO_LABEL;
            const uint8_t label = is_answer ? question->by_model : question->by_person;
            gs_recent_window_t *window = question_window(fleet, question);
            const gs_wish_t wish = {.number = question->sample, .label = label, .is_answer = is_answer};
            question->sample = gs_fleet_wish(fleet, wish, question_features(fleet, question));
            question->is_unlearned = false;
            if (window) {
                window->number = question->sample;
            }
            return;
        }
    }
}

static bool is_answered(const gs_asking_t *asking, const question_t *question)
{
    return asking->voters.count ? question->awaited && !(question->awaited & ~question->heard) : question->heard != 0;
}

/* Take a valid answer to this start of the board; `from` is one bit. */
static void take_answer(gs_fleet_t *fleet, uint32_t number, uint32_t from, uint8_t kind, const uint8_t *body)
{
    gs_asking_t *asking = fleet->asking;
    question_t *question = question_at(fleet, number);
    if (number >= asking->sent) {
        asking->counts[N_INVALID] += 1;
        return;
    }
    const bool is_kept = asking->counts[N_ASKED] - number <= GS_QUESTIONS_KEPT;
    if (!is_kept || question->heard & from) {
        asking->counts[is_kept ? N_REPEATED : N_LATE] += 1;
        return;
    }
    if (number >= asking->closed && !is_answered(asking, question)) {
        gs_voters_add(kind, body, fleet->config->model.classes, sums_of(fleet, question));
        question->guess.answers += 1;
    } else {
        asking->counts[N_LATE] += 1;
    }
    question->heard |= from;
    if (from >= FROM_MODEL) {
        give_label(asking, question, from == FROM_PERSON ? &question->by_person : &question->by_model, body[0]);
    }
}

static void conclude(gs_fleet_t *fleet, question_t *question, gossamer_guess_t *guess)
{
    gs_asking_t *asking = fleet->asking;
    *guess = question->guess;
    if (guess->answers == 0) {
        return;
    }
    const uint32_t kind = asking->voters.count ? asking->voters.kind : GS_ANSWER_VOTES;
    guess->likeliest = gs_voters_decide(kind, sums_of(fleet, question), fleet->config->model.classes, guess->answers,
                                        &guess->probability);
    guess->label = guess->probability < fleet->learning.unknown_below ? GOSSAMER_UNKNOWN : guess->likeliest;
    asking->counts[N_IN_TIME] += 1;
    if (asking->voters.count) {
        give_label(asking, question, &question->by_model, guess->likeliest);
    }
}

bool gs_asking_close(gs_fleet_t *fleet, gossamer_guess_t *guess, uint32_t *waited_ms)
{
    gs_asking_t *asking = fleet->asking;
    if (!asking) {
        return false;
    }
    gs_fleet_enter(fleet);
    question_t *question = question_at(fleet, asking->closed);
    *waited_ms = gs_fleet_now(fleet) - question->asked_ms;
    const bool is_over = asking->closed != asking->counts[N_ASKED] &&
                         (is_answered(asking, question) || *waited_ms + GS_ASKING_POLL_MS > asking->wait_ms);
    if (is_over) {
        conclude(fleet, question, guess);
        ++asking->closed;
    }
    gs_fleet_leave(fleet);
    return is_over;
}

/* --- messages, in the learning task ----------------------------------------------------------------------------- */

static void count_drop(gs_fleet_t *fleet, uint32_t reason)
{
    gs_fleet_enter(fleet);
    fleet->asking->counts[reason] += 1;
    gs_fleet_leave(fleet);
}

/* Without a cipher nothing is sent. */
static void send_sealed(gs_fleet_t *fleet, uint8_t type, uint16_t to, const uint8_t *message, size_t len)
{
    gs_asking_t *asking = fleet->asking;
    const gs_frame_t way = {.type = type, .src = fleet->id, .dst = to};
    const size_t bytes = gs_seal_close(fleet, &fleet->key, &way, message, len, asking->sealed);
    gs_seal_send_fragments(fleet, way, asking->sealed, bytes, asking->frame);
}

/* Write this board's answer to asking->question, which the start with that nonce has asked; returns its bytes. */
static size_t write_answer(gs_fleet_t *fleet, const uint8_t *nonce)
{
    gs_asking_t *asking = fleet->asking;
    memcpy(asking->answer, nonce, GS_NONCE_BYTES);
    memcpy(asking->answer + GS_NONCE_BYTES, asking->question, 4);
    asking->answer[ANSWER_HEAD_BYTES - 1] = (uint8_t)asking->voters.kind;
    gs_voters_answer(&asking->voters, fleet->config, fleet->id, asking->question + QUESTION_HEAD_BYTES, asking->scratch,
                     asking->answer + ANSWER_HEAD_BYTES);
    return ANSWER_HEAD_BYTES + gs_voters_body_bytes(asking->voters.kind, fleet->config->model.classes);
}

/* The bit of whoever sent an answer of a kind; 0: nobody asked for it. */
static uint32_t sender_of(const gs_voters_t *voters, uint16_t src, uint8_t kind)
{
    if (voters->count) {
        return src < voters->count && kind == voters->kind ? 1u << src : 0;
    }
    return src != GS_COORDINATOR ? 0 : kind == GS_ANSWER_VOTES ? FROM_MODEL : kind == GS_ANSWER_LABEL ? FROM_PERSON : 0;
}

/* Take `len` bytes of asking->answer. */
static void hear_answer(gs_fleet_t *fleet, uint16_t src, size_t len)
{
    const uint8_t *answer = fleet->asking->answer;
    const uint32_t classes = fleet->config->model.classes;
    const uint8_t kind = answer[ANSWER_HEAD_BYTES - 1];
    const uint32_t from = sender_of(&fleet->asking->voters, src, kind);
    if (!from || len != ANSWER_HEAD_BYTES + gs_voters_body_bytes(kind, classes) ||
        !gs_voters_is_valid(kind, answer + ANSWER_HEAD_BYTES, classes)) {
        count_drop(fleet, N_INVALID);
    } else if (memcmp(answer, fleet->port.nonce, GS_NONCE_BYTES) != 0) {
        count_drop(fleet, N_LATE); /* it is for an earlier start */
    } else {
        gs_fleet_enter(fleet);
        take_answer(fleet, gs_load_u32(answer + GS_NONCE_BYTES), from, kind, answer + ANSWER_HEAD_BYTES);
        gs_fleet_leave(fleet);
    }
}

static void hear_sealed(gs_fleet_t *fleet, const gs_frame_t *way, const uint8_t *sealed, size_t len)
{
    gs_asking_t *asking = fleet->asking;
    const size_t question_bytes = QUESTION_HEAD_BYTES + fleet->config->row_bytes;
    if (way->type == GS_MESSAGE_ANSWER) {
        const size_t most = longest_answer_bytes(fleet->config);
        hear_answer(fleet, way->src, gs_seal_open(fleet, &fleet->key, way, sealed, len, asking->answer, most));
    } else if (fleet->id < asking->voters.count &&
               gs_seal_open(fleet, &fleet->key, way, sealed, len, asking->question, question_bytes) == question_bytes) {
        send_sealed(fleet, GS_MESSAGE_ANSWER, way->src, asking->answer, write_answer(fleet, sealed + 1));
    }
}

void gs_asking_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    gs_frame_t frame;
    const uint8_t *sealed;
    size_t sealed_len;
    if (!fleet->asking || gs_load_u16(bytes + 6) != fleet->id) {
        return; /* ESP-NOW sends a frame to all while its receiver's address is unknown */
    }
    if (gs_wire_parse(&frame, bytes, len, &fleet->key)) {
        count_drop(fleet, N_INVALID);
    } else if (gs_reassembly_take(&fleet->asking->fragments, &frame, &sealed, &sealed_len) == GS_TAKE_COMPLETE) {
        hear_sealed(fleet, &frame, sealed, sealed_len);
    }
}

/* The boards with a model that are there, this one included. */
static uint32_t voters_here(gs_fleet_t *fleet)
{
    const uint32_t count = fleet->asking->voters.count;
    uint32_t bits = fleet->id < count ? 1u << fleet->id : 0;
    gs_around_lose_silent(&fleet->around, gs_fleet_now(fleet), GS_GONE_MS);
    for (uint32_t i = 0; i < fleet->around.count; ++i) {
        const gs_other_t *other = &fleet->around.others[i];
        bits |= other->is_here && other->id < count ? 1u << other->id : 0;
    }
    return bits;
}

static void send_question(gs_fleet_t *fleet)
{
    gs_asking_t *asking = fleet->asking;
    const size_t len = QUESTION_HEAD_BYTES + fleet->config->row_bytes;
    const uint32_t awaited = voters_here(fleet);
    gs_fleet_enter(fleet);
    question_t *question = question_at(fleet, asking->sent);
    question->awaited = awaited;
    gs_store_u32(asking->question, asking->sent++);
    asking->question[4] = question->guess.round ? question->guess.likeliest : NO_LABEL;
    asking->question[5] = question->runner_up;
    memcpy(asking->question + QUESTION_HEAD_BYTES, question_features(fleet, question), fleet->config->row_bytes);
    gs_fleet_leave(fleet);
    if (asking->voters.count == 0) {
        send_sealed(fleet, GS_MESSAGE_QUESTION, GS_COORDINATOR, asking->question, len);
    }
    for (uint16_t id = 0; id < asking->voters.count; ++id) {
        if (awaited >> id & 1 && id != fleet->id) {
            send_sealed(fleet, GS_MESSAGE_QUESTION, id, asking->question, len);
        }
    }
    if (fleet->id < asking->voters.count) { /* last, so that the others compute meanwhile */
        hear_answer(fleet, fleet->id, write_answer(fleet, fleet->port.nonce));
    }
}

bool gs_asking_work(gs_fleet_t *fleet)
{
    gs_asking_t *asking = fleet->asking;
    uint32_t counts[ASKING_COUNTS];
    if (!asking) {
        return false;
    }
    gs_fleet_enter(fleet);
    learn_one(fleet);
    memcpy(counts, asking->counts, sizeof counts);
    const bool is_open = asking->closed != counts[N_ASKED];
    gs_fleet_leave(fleet);
    if (asking->sent != counts[N_ASKED]) {
        send_question(fleet);
        return true;
    }
    if (!is_open && gs_fleet_now(fleet) - asking->told_ms >= TELL_COUNTS_MS &&
        memcmp(counts, asking->told, sizeof counts) != 0) {
        memcpy(asking->told, counts, sizeof counts);
        asking->told_ms = gs_fleet_now(fleet);
        gs_notes_tell(fleet, GS_NOTE_ASKING, counts, sizeof counts);
    }
    return is_open;
}

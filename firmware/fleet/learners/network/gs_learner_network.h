/* What the files of the learner `network` share. gs_learner_network.c starts it and runs rounds. A pacer decides when a
   round happens, with whom, and by which plan: periodically (gs_periodic.c), or in bursts (gs_bursts.h). */
#ifndef GS_LEARNER_NETWORK_H
#define GS_LEARNER_NETWORK_H

#include "../../board/gs_fleet_board.h"
#include "gs_coach.h"

enum {
    GS_RECORD_UNDO = GS_KEEP_GUEST_KINDS,
    GS_RECORD_TAUGHT,
    GS_RECORD_TALLY,
    GS_RECORD_BURSTS,
    GS_RECORD_ORDER,
    GS_RECORD_OUTLINE,
    GS_RECORD_CORRECTIONS,
    GS_RECORD_SPACING,
    GS_RECORD_REQUESTS,
    GS_RECORD_EXPOSURE
};

/* The values of gs_fleet_t.stage. The last two score the weights: after a round, and for the owner. */
enum { GS_NETWORK_RESTING, GS_NETWORK_LEARNING, GS_NETWORK_MERGING, GS_NETWORK_MEASURING, GS_NETWORK_ANSWERING };

#define GS_PACER_PARTS 7u

/* All of these are called in the learning task, and only `carry` and `meet` may be NULL. */
typedef struct {
    /* Write the bytes of up to GS_PACER_PARTS parts of memory, its state first. Returns false if it refuses the image. */
    bool (*list_parts)(const gs_config_t *config, const gs_learning_t *learning, size_t *parts);
    /* Take those parts before the flash is read, and give the log room for long records. */
    void (*place)(gs_fleet_t *fleet, void *const *at, gs_log_owner_t *log);
    void (*on_record)(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len);
    bool (*needs_record)(const gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len);
    /* For gs_keep_repair: store the records that the log lacks. */
    void (*add_missing)(gs_fleet_t *fleet);
    /* Take over what an image with another model has left, before the flash gets the stamp of this one. */
    void (*carry)(gs_fleet_t *fleet);
    /* Start, once the samples and weights have been read. */
    void (*open)(gs_fleet_t *fleet);

    /* The first two are as in gs_learner_t. `send` passes on a data frame of the node, or RESUME. */
    bool (*hear)(gs_fleet_t *fleet, const uint8_t *frame, size_t len);
    void (*meet)(gs_fleet_t *fleet, uint16_t board);
    void (*send)(gs_fleet_t *fleet, const uint8_t *frame, size_t len);

    /* The samples are about to change. Returns false to drop a new one. */
    bool (*see_wish)(gs_fleet_t *fleet, const gs_wish_t *wish);
    /* Talk to the neighbours, before every piece of work. Returns whether a round that has shared may merge now. */
    bool (*tend)(gs_fleet_t *fleet);
    /* Whether a round that has trained must wait before it shares. This may be NULL. */
    bool (*holds_share)(const gs_fleet_t *fleet);
    /* Begin a round if one is due. */
    void (*between_rounds)(gs_fleet_t *fleet);
    /* Make the node's step that merges. */
    void (*merge)(gs_fleet_t *fleet);
    /* Tell whether the checkpoint that the node offers should go into the flash. */
    bool (*wants_checkpoint)(const gs_fleet_t *fleet);
    void (*end_round)(gs_fleet_t *fleet);
} gs_pacer_t;

extern const gs_pacer_t gs_pacer_periodic;
extern const gs_pacer_t gs_pacer_bursts;

/* Return NULL if this build lacks the image's pacer. The learner refuses such an image. */
const gs_pacer_t *gs_pacer_of(const gs_config_t *config);

#define GS_UNDO_SPANS 16u

/* The numbers of a lesson's first and last sample. */
typedef struct {
    uint32_t first;
    uint32_t last;
} gs_span_t;

typedef struct {
    gs_span_t stored[GS_UNDO_SPANS]; /* the latest lessons that had several samples, newest first */
    gs_span_t open;                  /* the lesson whose samples are arriving */
    uint8_t lesson;                  /* its mark, as gs_wish_t has it */
} gs_undo_t;

typedef struct {
    gs_coach_t coach;
    gs_undo_t undo;
    void *pacer;           /* its memory, zeroed at the start */
    uint32_t first_crc;    /* of the initial weights */
    bool has_noted_coach;  /* The journal's chapter has the present means, or the former weights. */
    bool has_noted_absent; /* likewise for what is rehearsed */
} gs_network_t;

/* Return the multiplications of one sample's forward pass, to which the time of training is about proportional. */
uint64_t gs_network_products(const gs_model_t *model);

static inline gs_network_t *gs_network_of(const gs_fleet_t *fleet)
{
    return fleet->state;
}

static inline uint32_t gs_fleet_since(const gs_fleet_t *fleet, uint32_t ms)
{
    return gs_fleet_now(fleet) - ms;
}

/* --- gs_learner_network.c --------------------------------------------------------------------------------------- */

bool gs_network_is_in_round(const gs_fleet_t *fleet);

/* Returns false if the node has stopped learning. */
bool gs_network_begin_round(gs_fleet_t *fleet, const gs_plan_t *plan);

/* Commit a round that only replaces the weights. */
void gs_network_adopt(gs_fleet_t *fleet, const float *weights);

/* Write a record if it differs from `held`, and then copy it there. Until then, the log still needs the old one. */
void gs_network_store(gs_fleet_t *fleet, uint8_t kind, void *held, const void *data, size_t len);

/* For a pacer's `add_missing`: write such a record, unless the log has it. */
void gs_network_add_missing(gs_fleet_t *fleet, uint8_t kind, const void *held, size_t len);

/* Say something to the node as its coordinator. */
gs_err_t gs_fleet_tell(gs_fleet_t *fleet, uint8_t type, const uint8_t *payload, uint32_t len);

/* Tell the node who its neighbours are, if that has changed. */
void gs_fleet_set_peers(gs_fleet_t *fleet, const uint16_t *ids, uint32_t count);

/* --- gs_answers.c ----------------------------------------------------------------------------------------------- */

/* Bytes of the copy that answers during a round; 0: none is needed. */
size_t gs_answers_copy_bytes(const gs_config_t *config);

/* Answer with what the node has gone on from. */
uint32_t gs_answers_crc(const gs_fleet_t *fleet); /* of the node's weights; `first_crc` is that of the initial ones */
void gs_answers_open(gs_fleet_t *fleet, float *copy, uint32_t first_crc);

/* A round has begun, and no step is made yet: hold on to the weights as they are. */
void gs_answers_hold(gs_fleet_t *fleet);

/* Make the node's step that merges, and answer with what comes of it. */
void gs_answers_merge(gs_fleet_t *fleet);

/* --- gs_network_numbers.c ----------------------------------------------------------------------------------------- */

/* Write or read the reserved numbers, and those of the frames that came from other boards. */
void gs_network_write_numbers(gs_fleet_t *fleet);
void gs_network_read_numbers(gs_fleet_t *fleet);

/* Reserve the number of a data frame, before that frame is sent. */
void gs_network_reserve_number(gs_fleet_t *fleet, uint32_t seq);

/* Tell a board which of its numbers are used, if this one remembers any. */
void gs_network_tell_resume(gs_fleet_t *fleet, uint16_t board);

/* Skip the numbers that neighbours have reported as used. Call it only between rounds. */
void gs_network_skip_used_numbers(gs_fleet_t *fleet);

/* Take RESUME, or an unencrypted frame for the node; returns whether the node took it. */
bool gs_network_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);

/* --- gs_network_lessons.c ----------------------------------------------------------------------------------------- */

/* Carry out the oldest wish in the queue; returns whether there was one. */
bool gs_network_take_wish(gs_fleet_t *fleet);

/* Remove the sample at a place. */
void gs_network_remove_sample(gs_fleet_t *fleet, uint32_t place);

/* Give the sample at a place another label, which counts as a person's. */
void gs_network_relabel_sample(gs_fleet_t *fleet, uint32_t place, uint8_t label);

/* --- gs_network_scoring.c ----------------------------------------------------------------------------------------- */

/* Enter the stage GS_NETWORK_MEASURING or GS_NETWORK_ANSWERING. */
void gs_network_begin_scoring(gs_fleet_t *fleet, uint8_t stage);

/* Look at the next sample; returns whether there was one. */
bool gs_network_score_next(gs_fleet_t *fleet);

/* --- gs_undo.c -------------------------------------------------------------------------------------------------- */

/* Note which lesson a wish belongs to, before it is stored. gs_undo_save writes that to the flash. */
void gs_undo_see(gs_fleet_t *fleet, const gs_wish_t *wish);
void gs_undo_save(gs_fleet_t *fleet);

/* Remove the samples of the newest lesson that a person gave, and report the outcome. */
void gs_undo_last_lesson(gs_fleet_t *fleet);

#endif

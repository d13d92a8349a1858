/* The pacer of a network that learns in bursts (SPEC.md 16). It has these files:

   - gs_bursts_news.c publishes this board's tallies.
   - gs_bursts.c starts the pacer, gives the other files their turns, and stores results.
   - gs_bursts_calls.c calls a burst when the weights are older than the tallies, and joins those of others.
   - gs_bursts_rounds.c plans and begins a member's rounds.
   - gs_corrections.c makes a burst learn the lessons that the last result got wrong.
   - gs_bursts_records.c lays out the memory, and reads and writes the records in flash.
   - gs_bursts_timing.c decides how many rounds those are, and when they begin.
   - gs_bursts_classes.c plans a round from the table of gs_sources.h, and names the classes that are lost.
   - gs_bursts_growth.c keeps the weights when a new image has more classes.
   - gs_bursts_attendance.c chooses the peers of those rounds, and notices whose weights do not come.
   - gs_bursts_radio.c encrypts all messages, and exchanges notices with the boards that gossip names.
   - gs_bursts_lists.c fetches the tallies in which a notice differs.
   - gs_bursts_outlines.c fetches the outlines that belong to those tallies.
   - gs_bursts_handover.c fetches the weights of a neighbour that has a better result.
   - gs_bursts_turns.c decides which teachers train and send in a round.
   - gs_bursts_broadcasts.c takes the weights that they broadcast, and repeats them for distant teachers.
   - gs_bursts_routes.c finds the ways between teachers that are out of each other's reach.
   - gs_bursts_relays.c carries addressed frames along those ways.
   - gs_bursts_visits.c decides when a board on a battery trains, and how much time it has.
   - gs_spacing.c keeps the pace that the flash can bear.
   - gs_bursts_heirs.c deals with the lessons of a board that is replaced or forgotten.
   - gs_requests.c tells a board that it is forgotten.
   - gs_exposure.c knows which of its lessons that board then removes.

   No step depends on a particular message. Each compares states and repeats until they are equal, so a lost frame, a restart
   and an absence are all repaired in the same way. */
#ifndef GS_BURSTS_H
#define GS_BURSTS_H

#include "gs_bursts_routes.h"
#include "gs_bursts_turns.h"
#include "gs_corrections.h"
#include "gs_exposure.h"
#include "gs_maturity.h"
#include "gs_requests.h"
#include "gs_sources.h"
#include "gs_spacing.h"
#include "gs_tallies.h"

#define GS_BURST_OVER UINT32_MAX /* the age of a burst that has ended */
#define GS_BURST_PERIOD_MS_MAX 60000u
#define GS_BURST_PATIENCE_MS 60000u /* While lessons keep coming, neither a tally nor a call waits longer. */

#define GS_BURST_TRIP_MS 750u                         /* within which an answer usually comes */
#define GS_BURST_FRAME_BYTES GS_SEALED_FRAME_BYTES(0) /* around a message */
#define GS_BURST_HEAD_BYTES 2u
#define GS_BURST_ITEM_BYTES 10u /* of a list: u16 board, u32 version, u32 CRC */

/* The first byte of a message of the type BURST. */
enum {
    GS_BURST_NOTICE = 1,
    GS_BURST_LIST,
    GS_BURST_TALLY,
    GS_BURST_WANT,
    GS_BURST_PIECE,
    GS_BURST_ASK_OUTLINES,
    GS_BURST_OUTLINES
};

/* The round of a frame with such a message. In a broadcast, its upper half names the board that has to act on it. */
#define GS_BURST_MESSAGE_ROUND 3u

/* The round of broadcast weights is the number of their burst, with this bit if another board has repeated them. */
#define GS_BURST_REPEATED 0x80000000u

/* What a board is doing about its weights. tests/fleet/bursts_check.h states what holds in each phase.

                     (1)                   (3)                    (5)
      +---------+ -------> +---------+ -------> +----------+ ---------------+
      |         | <------- | WAITING |          | TRAINING | <--+           v
      |         |    (2)   +---------+          +----------+ ---+ (4)   +--------+
      | RESTING |               ^ (1)                                   | SAVING | <-- start
      |         |    (6)   +----------+   (8)   +----------+            +--------+
      |         | -------> | FETCHING | ------> | ADOPTING | ------------^  |
      |         | <------- +----------+         +----------+                |
      +---------+    (7)                                                    |
           ^----------------------------------------------------------------+

   1. The board joins a burst.
   2. A burst that it cannot join replaces that one.
   3. The time of its first round has come.
   4. It joins a burst that replaces its own, and goes on with the weights that it has.
   5. Its last round has ended, or a burst that it cannot join replaces its own.
   6. A neighbour offers a better result.
   7. That neighbour no longer answers, or its weights are unsound.
   8. All pieces have come. */
typedef enum {
    GS_BURST_SAVING, /* Only in this phase does a checkpoint reach the flash. At a start, it is that of another image. */
    GS_BURST_RESTING,
    GS_BURST_WAITING,
    GS_BURST_TRAINING,
    GS_BURST_FETCHING,
    GS_BURST_ADOPTING,
} gs_burst_phase_t;

/* Where a set of weights comes from. Results are ranked by their fields in this order. */
typedef struct {
    uint32_t maturity; /* see gs_maturity.h; 0: the initial weights */
    uint32_t rank;     /* of the board that trained them: its labelled samples, and then its number */
    uint32_t crc;      /* of the weights */
    uint32_t digest;   /* This and the next are of the census at the start of the burst. */
    uint32_t basis;
    uint32_t burst;  /* its number */
    uint64_t roster; /* its teachers */
} gs_result_t;

/* Notices and the flash hold this struct as it lies in memory. */
_Static_assert(sizeof(gs_result_t) == 32 && offsetof(gs_result_t, maturity) == 0 && offsetof(gs_result_t, rank) == 4 &&
                   offsetof(gs_result_t, crc) == 8 && offsetof(gs_result_t, digest) == 12 &&
                   offsetof(gs_result_t, basis) == 16 && offsetof(gs_result_t, burst) == 20 &&
                   offsetof(gs_result_t, roster) == 24,
               "a result has the layout of SPEC.md 16.6");

/* The newest burst that a board has heard of. */
typedef struct {
    uint32_t number;
    uint32_t leader; /* the greatest rank among its members */
    uint32_t called_ms;
    uint16_t period_ms;
    bool is_on;
    bool is_ambiguous;  /* Other boards have used its number at another time, so the roster proves nothing. */
    bool has_cut_short; /* It replaced another one, so it will not be replaced itself. */
    uint64_t roster;
    uint8_t classes[GS_CLASS_SET_BYTES]; /* that its teachers have samples of */
} gs_call_t;

/* What a member's burst learns from. */
typedef struct {
    uint32_t digest; /* This and the next are of the census. */
    uint32_t withdrawals;
    uint32_t lessons; /* the checksum of this board's */
} gs_inputs_t;

/* The record that outlives a restart. */
typedef struct {
    gs_result_t result; /* of the checkpoint */
    uint32_t trained;   /* the digest and this board's lessons, when it last went through a burst */
    uint32_t unused;
    uint32_t unfinished;  /* starts in a row that disturbed the fleet, and ended before it came to rest */
    uint32_t withdrawals; /* of the census, when the result last had all lessons */
} gs_bursts_record_t;

/* The flash holds this struct as it lies in memory. */
_Static_assert(sizeof(gs_bursts_record_t) == 48 && offsetof(gs_bursts_record_t, result) == 0 &&
                   offsetof(gs_bursts_record_t, trained) == 32 && offsetof(gs_bursts_record_t, unused) == 36 &&
                   offsetof(gs_bursts_record_t, unfinished) == 40 && offsetof(gs_bursts_record_t, withdrawals) == 44,
               "the record of bursts has the layout that released firmware stores");

typedef struct {
    uint8_t *message; /* These three have the size of a frame. */
    uint8_t *sealed;
    uint8_t *heard;
    gs_topic_t topic;    /* Its digest is the CRC of the state in this board's notice. */
    uint32_t next_label; /* whose tallies are compared first */
    uint32_t listed[16]; /* the digests that it has lately sent lists for */
    uint32_t listed_ms;
    uint32_t announced_ms;                 /* when this board last broadcast its own tallies, or found new ones */
    uint32_t copies_left;                  /* of that broadcast */
    uint8_t announced[GS_CLASS_SET_BYTES]; /* the classes that it has */
    uint32_t overheard_ms;                 /* when another board's new tally last came unasked */
    uint32_t flow_ms;                      /* when the first of those came after a pause */
    uint32_t sent_bytes;
    uint32_t served_ms; /* when it last sent tallies or outlines, */
    bool has_served;    /* if it has */
} gs_bursts_radio_t;

typedef struct {
    gs_result_t result;
    uint32_t refused_crc;
    uint32_t first;    /* missing piece */
    uint32_t arrived;  /* a bit for each piece from that one on */
    uint32_t last;     /* piece that was asked for */
    uint32_t asked_ms; /* or when the last piece came */
    uint16_t from;
    bool is_awaiting : 1; /* the piece `last` */
    bool is_small : 1;    /* The pieces fit one ESP-NOW packet. */
    uint8_t failures : 2; /* Fetches that were given up in a row. It stays at the count that is reported. */
    uint8_t tries;        /* since the last piece came */
    uint16_t hold_ms;     /* for which it waits for pieces that others have asked for */
} gs_handover_t;

/* This board's speed in its present or last burst. */
typedef struct {
    uint32_t began_ms;    /* of the last round */
    uint16_t training_ms; /* for the image's local steps; UINT16_MAX until it is measured */
    uint16_t skipped;     /* rounds */
} gs_speed_t;

/* The classes that the stored result has learned. A result only says how many, so a board that adopts one may not know which. */
typedef struct {
    uint8_t classes[GS_CLASS_SET_BYTES];
    uint32_t state; /* changes with the result, and with the classes that have samples */
    uint32_t changed_ms;
    bool is_exact;
    bool has_named; /* those that are missing in this state */
} gs_known_t;

/* A board's requests for outlines. The outlines themselves are the coach's. */
typedef struct {
    int32_t *scratch;  /* for gs_outline_make */
    uint32_t followed; /* the digest for which it last looked through the tallies */
    uint32_t lacking;  /* a checksum of the tallies whose outlines it lacks; 0: there are none */
    uint32_t probes;   /* for a board that has them, since that changed or a board came */
    uint32_t probed_ms;
    uint32_t asked_ms;
    uint16_t requests;
    uint16_t source; /* whom it asks */
    uint8_t tries;   /* that are left */
} gs_outlines_t;

typedef struct {
    gs_bursts_record_t stored;
    gs_tallies_t tallies;
    gs_call_t call;
    gs_bursts_radio_t radio;
    gs_handover_t handover;
    gs_routes_t routes;
    gs_speakers_t speakers;
    gs_turns_t turns;
    gs_attendance_t attendance;
    gs_speed_t speed;
    gs_spacing_t spacing;
    gs_known_t known;
    gs_corrections_t corrections;
    gs_requests_t requests;
    gs_exposure_t exposure;
    gs_outlines_t outlines;
    gs_sources_t *sources; /* [classes], as of the last gs_classes_count; means need only the total */
    gs_sources_t total;

    /* This board's samples. */
    uint8_t classes[GS_CLASS_SET_BYTES];
    uint32_t samples;
    uint32_t lessons;     /* their checksum */
    uint32_t quiet_ms;    /* when one of the background was last taken */
    uint32_t quiet_count; /* keep.count before that */
    uint32_t taught_ms;
    uint32_t quick_samples; /* that have come in a row without a pause */
    uint32_t withheld_ms;
    uint32_t heritage_ms;
    bool expects_heritage; /* See gs_heirs_expect. */
    bool must_count;
    bool has_removed;    /* samples since it last counted */
    bool is_withholding; /* small changes, until the lessons pause */

    /* Its part in bursts. */
    gs_burst_phase_t phase;
    gs_result_t making;       /* what the node's weights will be, while it is training or adopting */
    gs_inputs_t inputs;       /* of its present or last burst */
    uint32_t joined;          /* the number of the last burst that it took part in */
    uint32_t rank;            /* which it joined with */
    uint32_t round;           /* the next one, counted from the start of that burst */
    uint32_t split;           /* its rounds per step */
    uint32_t learned_lessons; /* the census's, if the present result has had exactly those; otherwise 0 */
    uint32_t repeats;         /* bursts since the last news */
    uint32_t opened_ms;
    uint32_t news_ms;
    uint32_t content_ms; /* when no burst was last wanted */
    uint32_t fresh_ms;   /* when no substitute was last needed */
    uint32_t pooled;     /* the digest that answers come from */
    uint32_t reported;   /* the digest whose means the owner last heard of */
    uint32_t explained;  /* the withdrawals for which it has logged that the answers stay */
    bool is_substitute;  /* It trains alone and without samples, because no teacher has acted on a withdrawal. */

    /* These happen at most once between two starts. */
    bool has_disturbed;
    bool has_warned_of_room;
    bool has_warned_of_speed;
    bool has_warned_of_crowd;
} gs_burst_state_t;

static inline gs_burst_state_t *gs_bursts_of(const gs_fleet_t *fleet)
{
    return gs_network_of(fleet)->pacer;
}

/* Whether the board takes part in the burst `joined`, which has rounds left. */
static inline bool gs_bursts_is_member(const gs_burst_state_t *bursts)
{
    return bursts->phase == GS_BURST_WAITING || bursts->phase == GS_BURST_TRAINING;
}

/* Whether the node's weights are those of the stored result. */
static inline bool gs_bursts_holds_result(const gs_burst_state_t *bursts)
{
    return bursts->phase != GS_BURST_TRAINING && bursts->phase != GS_BURST_ADOPTING;
}

/* Whether a result has other weights than the initial ones, to which a fleet without lessons returns. */
static inline bool gs_bursts_is_trained(const gs_fleet_t *fleet, const gs_result_t *result)
{
    return result->maturity > 0 && result->crc != gs_network_of(fleet)->first_crc;
}

/* Whether the stored result may have learned from samples that were withdrawn since. */
static inline bool gs_bursts_has_withdrawals(const gs_burst_state_t *bursts)
{
    return bursts->stored.withdrawals != bursts->tallies.census.withdrawals;
}

/* Whether the fleet's samples are enough to train on. A classifier with random weights needs two classes. */
static inline bool gs_bursts_has_lessons(const gs_fleet_t *fleet)
{
    return gs_bursts_of(fleet)->tallies.census.classes >=
           (fleet->config->init == GS_INIT_GIVEN || fleet->fleet.has_quantity ? 1u : 2u);
}

/* The bytes of a message that fit one encrypted frame. */
static inline uint32_t gs_bursts_room(const gs_config_t *config)
{
    return gs_wire_room(gs_config_frame_bytes(config), true);
}

/* --- gs_bursts.c ------------------------------------------------------------------------------------------------ */

/* Write an event of a burst to the journal, and tell it to the owner. */
void gs_bursts_note(gs_fleet_t *fleet, uint32_t event, uint32_t number);

/* Return where the node's weights come from. */
const gs_result_t *gs_bursts_origin(const gs_burst_state_t *bursts);

/* Make the node's weights the result that this board keeps and offers. */
void gs_bursts_commit(gs_fleet_t *fleet, bool has_finished);

/* Whether this board may publish tallies and call bursts. */
bool gs_bursts_may_disturb(const gs_fleet_t *fleet);

/* These are as in gs_learner_t. */
bool gs_bursts_are_finished(gs_fleet_t *fleet);
const char *gs_bursts_why_unshared(const gs_fleet_t *fleet);
uint32_t gs_bursts_check_view(const gs_fleet_t *fleet, const uint8_t *features);

/* --- gs_bursts_calls.c ------------------------------------------------------------------------------------------ */

/* Return what a burst would learn from now, and whether this board's present or last one has all of that. */
gs_inputs_t gs_calls_inputs(const gs_fleet_t *fleet);
bool gs_calls_has_same_inputs(const gs_fleet_t *fleet);

/* Return the word that the flash has for a burst's inputs and its image. */
uint32_t gs_calls_checksum(const gs_fleet_t *fleet, gs_inputs_t inputs);

/* Whether a result is of the last burst, whose leader's better one can still be expected. */
bool gs_bursts_expects_better(const gs_fleet_t *fleet, const gs_result_t *result);

/* These are called between rounds. */
void gs_calls_note_learned(gs_fleet_t *fleet);
void gs_calls_consider_calling(gs_fleet_t *fleet);
void gs_calls_consider_substituting(gs_fleet_t *fleet);
void gs_calls_show_failure(gs_fleet_t *fleet);

/* Join a burst that this board has not been in, or else leave the one that it replaces. */
void gs_calls_follow(gs_fleet_t *fleet);

/* Whether this board is about to call a burst. */
bool gs_calls_is_pending(gs_fleet_t *fleet);

/* Whether a burst is under way, or has just ended, whose result this board lacks. */
bool gs_calls_awaits_result(const gs_fleet_t *fleet);

/* --- gs_bursts_rounds.c ----------------------------------------------------------------------------------------- */

void gs_rounds_begin(gs_fleet_t *fleet);

/* Write the classes' means to the journal, unless its chapter has them. */
void gs_rounds_note_means(gs_fleet_t *fleet);

/* Between rounds: count tallies that have come during a burst as part of it. */
void gs_rounds_include_late_tallies(gs_fleet_t *fleet);

/* --- gs_bursts_records.c ---------------------------------------------------------------------------------------- */

/* These are as in gs_pacer_t. */
bool gs_bursts_list_parts(const gs_config_t *config, const gs_learning_t *learning, size_t *parts);
void gs_bursts_place(gs_fleet_t *fleet, void *const *at, gs_log_owner_t *log);
void gs_bursts_on_record(gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len);
bool gs_bursts_needs_record(const gs_fleet_t *fleet, uint8_t kind, const uint8_t *data, size_t len);
void gs_bursts_add_missing(gs_fleet_t *fleet);

void gs_bursts_store(gs_fleet_t *fleet, const gs_bursts_record_t *record);

/* --- gs_bursts_timing.c ----------------------------------------------------------------------------------------- */

/* Whether AdaLoss and rules count the rounds of a burst, and not its steps. */
bool gs_timing_counts_rounds(const gs_fleet_t *fleet);

/* Whether a burst may have several rounds per step. */
bool gs_timing_can_split(const gs_fleet_t *fleet);

/* Return how often a round sends one teacher's messages, and the time for which they all occupy the radio. Both are 0 if
   this board is the only teacher. */
uint32_t gs_timing_hops(const gs_fleet_t *fleet);
uint32_t gs_timing_air_ms(const gs_fleet_t *fleet);

/* Return the period for a burst that this board calls now, and its rounds per step in the one that it has joined. */
uint16_t gs_timing_period_ms(const gs_fleet_t *fleet);
uint32_t gs_timing_split(const gs_fleet_t *fleet);

/* Return the length of the shortest burst that this board could call now, and what remains of the newest one. */
uint32_t gs_timing_shortest_ms(const gs_fleet_t *fleet);
uint32_t gs_timing_remaining_ms(const gs_fleet_t *fleet);

/* Return the rounds of this board's present or last burst, including those that only share. */
uint32_t gs_timing_rounds(const gs_fleet_t *fleet);

/* Return how many of them train. */
uint32_t gs_timing_training_rounds(const gs_fleet_t *fleet);

/* Return the time from the newest call to the end of its burst. */
uint32_t gs_timing_length_ms(const gs_fleet_t *fleet);

/* Whether the time has come for a step of the newest burst, or for one of this board's rounds in it. */
bool gs_timing_has_reached_step(const gs_fleet_t *fleet, uint32_t step);
bool gs_timing_has_reached_round(const gs_fleet_t *fleet, uint32_t round);

/* Whether so much time has passed since this board's present round was due. */
bool gs_timing_has_run_for(const gs_fleet_t *fleet, uint32_t ms);

/* Whether the round that has shared should merge now. */
bool gs_timing_may_merge(const gs_fleet_t *fleet);

/* Before a round: return how many to skip, because their time is over. */
uint32_t gs_timing_rounds_overdue(const gs_fleet_t *fleet);

/* --- gs_bursts_speed.c ------------------------------------------------------------------------------------------ */

/* Time a round's training. The second is called before each piece of the node's work. */
void gs_speed_begin_round(gs_fleet_t *fleet, uint32_t skipped);
void gs_speed_watch(gs_fleet_t *fleet);

/* Return the time that an ESP32-S3 is given for the training of a round, and the time that this board needs. */
uint32_t gs_speed_planned_ms(const gs_config_t *config);
uint32_t gs_speed_own_ms(const gs_fleet_t *fleet);

/* Whether this board needs far more than the planned time. */
bool gs_speed_is_slow(const gs_fleet_t *fleet);

/* Log once that this board was too slow for most rounds. */
void gs_speed_end_burst(gs_fleet_t *fleet);

/* --- gs_bursts_visits.c ----------------------------------------------------------------------------------------- */

/* Return what a visitor has in place of the census's digest. Other boards' lessons change it only if they add a class or
   double the fleet's samples, or are withdrawn. */
uint32_t gs_visits_digest(const gs_census_t *census);

/* Whether a visitor has a reason to train. */
bool gs_visits_has_news(const gs_fleet_t *fleet);

/* Return a visitor's `trained` for a record with a new result, which it has trained to the end itself if `has_finished`. */
uint32_t gs_visits_trained_after(const gs_fleet_t *fleet, const gs_bursts_record_t *record, bool has_finished);

/* Return the time within which a burst's last round has to end, which is UINT32_MAX outside of a visit. */
uint32_t gs_visits_time_ms(const gs_fleet_t *fleet);

/* Whether the newest burst ends within about that time. */
bool gs_visits_can_stay(const gs_fleet_t *fleet);

/* These are `needs_ms` and `end_visit` of gs_learner_t. */
uint32_t gs_visits_need_ms(gs_fleet_t *fleet);
void gs_visits_end(gs_fleet_t *fleet, bool has_agreed);

/* --- gs_bursts_effort.c ----------------------------------------------------------------------------------------- */

/* Whether the image leaves the amount of training to the board. */
bool gs_effort_is_adaptive(const gs_fleet_t *fleet);

/* After gs_classes_count: return how much harder than the image says the round trains, from 0 to 1, and fill that into its
   plan. The plan has what gs_classes_plan adds. */
float gs_effort_hardness(const gs_fleet_t *fleet);
void gs_effort_plan(const gs_fleet_t *fleet, gs_plan_t *plan);

/* --- gs_bursts_classes.c ---------------------------------------------------------------------------------------- */

void gs_classes_open(gs_fleet_t *fleet);

/* Between rounds: follow what the result knows, and name the classes that it lacks although no burst is coming. */
void gs_classes_watch(gs_fleet_t *fleet);

/* Between rounds: fill in the table of sources for a burst of these members. The next functions read it. */
void gs_classes_count(gs_fleet_t *fleet, uint64_t members);

/* Whether the newest burst teaches a class that the weights lack, while it has to keep absent samples. */
bool gs_classes_rehearses_beside_new(const gs_fleet_t *fleet);

/* Whether outlines describe enough of the samples for a burst without any teacher. */
bool gs_classes_can_substitute(const gs_fleet_t *fleet);

/* Fill in how a round keeps what absent teachers taught, and with NEW_RUN from which weights it starts. */
void gs_classes_plan(gs_fleet_t *fleet, uint64_t members, gs_plan_t *plan);

/* The trained weights become the result; returns their `maturity` with the classes that they know. */
uint32_t gs_classes_finish_burst(gs_fleet_t *fleet, uint32_t maturity);

/* A neighbour's weights become the result. */
void gs_classes_adopt(gs_fleet_t *fleet);

/* --- gs_bursts_growth.c ----------------------------------------------------------------------------------------- */

/* This is as in gs_pacer_t. */
void gs_growth_carry(gs_fleet_t *fleet);

/* Whether the image has given weights that were trained on a class. */
bool gs_growth_is_given_class(const gs_fleet_t *fleet, uint32_t label);

/* Whether a record of the kind ORDER is that of this image. */
bool gs_growth_is_order(const gs_fleet_t *fleet, const uint8_t *data, size_t len);

/* --- gs_bursts_news.c ------------------------------------------------------------------------------------------- */

/* This is as in gs_pacer_t. */
bool gs_news_see_wish(gs_fleet_t *fleet, const gs_wish_t *wish);

/* Count this board's samples if they have changed, and publish the tallies that are due. */
void gs_news_count_samples(gs_fleet_t *fleet);

/* Record that this start makes work for the fleet, before it does. */
void gs_news_disturb(gs_fleet_t *fleet);

/* --- gs_bursts_radio.c ----------------------------------------------------------------------------------------- */

/* The bytes of the longest message that cannot be cut into pieces. */
size_t gs_bursts_message_bytes(const gs_config_t *config, const gs_learning_t *learning);

/* These are as in gs_pacer_t and gs_learner_t. */
bool gs_bursts_hear(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);
void gs_bursts_send_frame(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);

/* Send the first bytes of `message`, which overwrites it. All boards in reach overhear it if they can, unless it is a
   request, or `to` alone gets it by the second function. */
void gs_bursts_send(gs_fleet_t *fleet, uint16_t to, size_t len);
void gs_bursts_send_only_to(gs_fleet_t *fleet, uint16_t to, size_t len);

/* Whether messages are broadcast, which is worth it from two other boards on. */
bool gs_bursts_are_overheard(const gs_fleet_t *fleet);

/* Whether a frame of the type BURST is meant for this board, which has not merely overheard it. */
static inline bool gs_bursts_is_addressee(const gs_fleet_t *fleet, const gs_frame_t *frame)
{
    return (frame->dst == GS_EVERYBODY ? frame->round >> 16 : frame->dst) == fleet->id;
}

/* Likewise for a further message of an exchange, whose airtime gossip has to allow for. */
void gs_bursts_send_paid(gs_fleet_t *fleet, uint16_t to, size_t len);

/* Send a board a notice that asks for its own. Returns the bytes of the frame. */
size_t gs_bursts_ask_for_notice(void *owner, uint16_t to);

/* Make the notices a topic of gossip. */
void gs_bursts_open_topic(gs_fleet_t *fleet);

/* Report this board's state to gossip. */
void gs_bursts_report(gs_fleet_t *fleet);

/* These are as in gs_learner_t. A greeting has the newest call, so that all boards in reach can join at once, and the routes. */
size_t gs_bursts_greet(gs_fleet_t *fleet, uint8_t *out);
bool gs_bursts_accepts_greeting(const gs_fleet_t *fleet, const uint8_t *data, size_t len);
void gs_bursts_hear_greeting(gs_fleet_t *fleet, uint16_t from, const uint8_t *data, size_t len);

/* --- gs_bursts_lists.c ------------------------------------------------------------------------------------------ */

/* Send LIST for the classes whose `digests` in a notice differ from this board's. */
void gs_lists_compare(gs_fleet_t *fleet, const gs_frame_t *notice, const uint8_t *digests);

/* Take LIST, or the tallies of TALLY. Both return whether the message is well formed. */
bool gs_lists_answer(gs_fleet_t *fleet, const gs_frame_t *frame);
bool gs_lists_take_tallies(gs_fleet_t *fleet, const gs_frame_t *frame);

/* Between rounds: broadcast this board's new tallies, so that lists only have to repair losses. */
void gs_lists_announce(gs_fleet_t *fleet);

/* --- gs_bursts_outlines.c --------------------------------------------------------------------------------------- */

/* Return the outline that can stand in for a tally's samples, or NULL. */
gs_outline_t *gs_outlines_of(const gs_fleet_t *fleet, uint32_t label, const gs_tally_t *tally);

/* Take a record of the image with this `model`; tell whether one of this image is still needed; write those that the flash lacks. */
void gs_outlines_read_record(gs_fleet_t *fleet, const uint8_t *data, size_t len, uint32_t model);
bool gs_outlines_need_record(const gs_fleet_t *fleet, const uint8_t *data, size_t len);
void gs_outlines_add_missing(gs_fleet_t *fleet);

/* The sender of this message can be asked. A notice earns it one request, and any other message several. */
void gs_outlines_meet(gs_fleet_t *fleet, const gs_frame_t *frame);

/* This is `meet` of gs_pacer_t. */
void gs_outlines_search_again(gs_fleet_t *fleet, uint16_t board);

/* Between rounds: ask for the outlines that are lacking. */
void gs_outlines_work(gs_fleet_t *fleet);

/* Whether a board that has just got this one's tallies or outlines may be about to ask for more outlines, if so many
   of its requests are lost. */
bool gs_outlines_may_be_asked(const gs_fleet_t *fleet, uint32_t lost);

/* Take ASK_OUTLINES, or OUTLINES. Both return whether the message is well formed. */
bool gs_outlines_answer(gs_fleet_t *fleet, const gs_frame_t *frame);
bool gs_outlines_take(gs_fleet_t *fleet, const gs_frame_t *frame);

/* --- gs_bursts_handover.c --------------------------------------------------------------------------------------- */

/* The sender of a notice has these weights; fetch them if they are the best so far. `digests` are those of its tallies. */
void gs_handover_offer(gs_fleet_t *fleet, const gs_frame_t *notice, const gs_result_t *result, const uint8_t *digests);

/* Take WANT or PIECE; returns whether it is well formed. */
bool gs_handover_hear(gs_fleet_t *fleet, const gs_frame_t *frame);

/* While fetching: ask for pieces. Returns the weights once they are complete and sound, and NULL otherwise. */
const float *gs_handover_work(gs_fleet_t *fleet);

/* --- gs_bursts_heirs.c ------------------------------------------------------------------------------------------ */

/* The tallies of a board's predecessors are kept under this number, as those of an absent teacher. */
static inline uint16_t gs_heirs_predecessors_of(uint16_t board)
{
    return (uint16_t)~board;
}

/* Withdraw what a board and its predecessors were taught. Another board keeps the lessons that it has not exposed. */
void gs_heirs_forget(gs_fleet_t *fleet, uint16_t board);

/* A predecessor's tally is added to that of the earlier ones, which may still be on its way. Call the first function at a
   start and when a tally with this board's number has come. The second one ends the wait once the neighbours agree. */
void gs_heirs_expect(gs_fleet_t *fleet);
void gs_heirs_watch(gs_fleet_t *fleet);

/* Whether this board has been told to forget, and has not finished doing so. */
bool gs_heirs_is_forgotten(const gs_fleet_t *fleet);

/* Remove this board's exposed samples if it is forgotten. Call this before they are counted, and before a sample is stored. */
void gs_heirs_finish_forgetting(gs_fleet_t *fleet);

/* Before this board counts its samples of a class: deal with a tally under its number that another board has written.
   Returns false if that has to wait, so that the tally must stay. */
bool gs_heirs_settle(gs_fleet_t *fleet, uint32_t label);

#endif

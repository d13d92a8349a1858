/* Whom a board tells about its state, and when (SPEC.md 15.24).

   A topic is a state on which all boards should agree, such as the shared examples or the last commands. Its owner knows the
   messages, and this module knows none of them. The owner reports two things: the digest of its state, and whether a board
   that it has heard from agrees. In return, it is asked to tell one board at a time. Four rules decide that:

   1. A change goes to the board's few neighbours, and is repeated at growing intervals until each of them agrees.
   2. The greeting, which every board in reach hears, carries the digests. Greetings come quickly after a change, and ever
      more slowly after that. A board whose greeting has another digest is told too. So a change also crosses a link that is
      the only one between two floors, whoever the neighbours are.
   3. A neighbour whose greeting has no digest is told now and then without a reason.
   4. All of this is paid from one budget of airtime, the most important message first. Only a command may overdraw it.

   Answers are the owner's business. They cannot swamp the channel, since each goes back to a message that was paid for.
   Only the learning task may call. */
#ifndef GS_GOSSIP_H
#define GS_GOSSIP_H

#include "gs_airtime.h"
#include "gs_around.h"
#include "gs_sha256.h"
#include "gs_trickle.h"

#define GS_GOSSIP_CONTACTS GS_AROUND_MAX
#define GS_GOSSIP_WITNESSES 3u

/* A board greets this often by itself, so gossip asks only for greetings in between. */
#define GS_GOSSIP_REST_MS 60000u

/* A topic's number is also the place of its digest in the greeting. Only fleets of rows have regions, and only the
   others have outputs, so those two share a number. */
typedef enum { GS_TOPIC_LEARNER, GS_TOPIC_OUTPUTS, GS_TOPIC_REGIONS = GS_TOPIC_OUTPUTS, GS_TOPICS } gs_topic_number_t;

/* How a topic is spread. In a crowd, `lead_ms` and the first intervals are longer than given here. */
typedef struct {
    /* Send the state to a board, and return the bytes of that message. 0 means that it cannot be sent now. */
    size_t (*tell)(void *owner, uint16_t board);
    uint32_t lead_ms;       /* from a change to its first message, since more changes may follow */
    gs_trickle_pace_t pace; /* of the repetitions */
    uint32_t check_ms;      /* in which each board is told once without a reason */
    uint32_t greeting_ms;   /* the longest interval between greetings; 0 if boards need not have equal states */
    uint8_t blind_tells;    /* If the message gets no answer, it is sent this often. Otherwise this is 0. */
    bool is_command;        /* Changes are urgent, and all boards in reach are met and checked. */
} gs_topic_kind_t;

/* Why a board has to be told, from the least important reason to the most important one. */
typedef enum {
    GS_DUTY_NONE,
    GS_DUTY_CHECK,   /* There is no sign that it differs. */
    GS_DUTY_DOUBT,   /* Its greeting had another digest. */
    GS_DUTY_NEWS,    /* It is a neighbour that has not confirmed a change, or it has told another state. */
    GS_DUTY_COMMAND, /* This becomes NEWS once the first interval has been used up. */
} gs_duty_t;

/* What a topic knows of another board. */
typedef struct {
    gs_trickle_t timer;  /* runs while there is a duty */
    uint32_t difference; /* between the two digests, at its last greeting */
    uint16_t id;
    uint8_t duty; /* a gs_duty_t */
    bool is_neighbour : 1;
    bool is_new : 1;     /* It has not agreed since it came or started. */
    bool has_digest : 1; /* in its greetings */
} gs_contact_t;

typedef struct gs_gossip gs_gossip_t;

typedef struct {
    gs_gossip_t *gossip;
    const gs_topic_kind_t *kind;
    void *owner;
    uint32_t digest;
    uint32_t keyed_digest; /* for greetings */
    uint32_t checked_ms;
    uint32_t checks;                         /* so far; they go to the contacts in turn */
    uint32_t doubted_ms;                     /* when a board was last told because of a doubt */
    uint16_t witnesses[GS_GOSSIP_WITNESSES]; /* boards that were overheard to agree since the last change */
    uint16_t witnesses_count;
    bool has_agreement; /* Some board has had this digest since the last change. The owner may clear it. */
    uint32_t count;
    gs_contact_t contacts[GS_GOSSIP_CONTACTS];
} gs_topic_t;

/* What gossip needs from the board. */
typedef struct {
    void *ctx;
    uint32_t (*now_ms)(void *ctx);
    /* Send a greeting to all, and return its bytes. */
    size_t (*greet)(void *ctx);
    /* Write the neighbours, of which there are at most GS_GOSSIP_CONTACTS, and return how many. */
    uint32_t (*neighbours)(void *ctx, uint16_t *ids);
    const gs_around_t *around;
    const gs_hmac_key_t *key;
    bool is_confined; /* The learner may only talk to the neighbours. */
} gs_gossip_host_t;

struct gs_gossip {
    gs_gossip_host_t host;
    gs_topic_t *topics[GS_TOPICS]; /* NULL for those that the board does not have */
    gs_trickle_t greeting;
    bool is_greeting;  /* That timer runs. */
    bool is_bystander; /* The board has nothing of its own to tell, and overhears the others. Its learner sets this. */
    gs_airtime_t airtime;
    uint32_t boards; /* in reach, including this one */
    uint32_t looked_ms;
    uint32_t random;
};

/* --- for the board ---------------------------------------------------------------------------------------------- */

/* `seed` keeps boards that start together from greeting together. */
void gs_gossip_open(gs_gossip_t *gossip, const gs_gossip_host_t *host, uint32_t seed);

/* A board has come, or has started again. */
void gs_gossip_meet(gs_gossip_t *gossip, uint16_t board);

/* Return a topic's word for the greeting, which is 0 if there is nothing to compare. */
uint32_t gs_gossip_digest(const gs_gossip_t *gossip, gs_topic_number_t number);

/* Take that word from another board's greeting. It is 0 if the greeting has none. */
void gs_gossip_hear_digest(gs_gossip_t *gossip, gs_topic_number_t number, uint16_t board, uint32_t digest);

/* Greet as soon as the budget allows it. */
void gs_gossip_greet(gs_gossip_t *gossip);

/* Greet again after half of this time, and before its end. In a crowd, the time is stretched. */
void gs_gossip_greet_within(gs_gossip_t *gossip, uint32_t ms);

/* The board has greeted by itself, which saves a greeting once their intervals have stopped growing. */
void gs_gossip_count_greeting(gs_gossip_t *gossip);

/* Greet quickly again, because something else in the greeting has changed. */
void gs_gossip_restart_greetings(gs_gossip_t *gossip);

/* Send the most important message that is due, and return whether there was one. */
bool gs_gossip_work(gs_gossip_t *gossip);

/* --- for the owner of a topic ----------------------------------------------------------------------------------- */

/* `topic` is zeroed. It stays in place, and so does `kind`. */
void gs_topic_open(gs_topic_t *topic, gs_gossip_t *gossip, gs_topic_number_t number, const gs_topic_kind_t *kind,
                   void *owner);

/* Report the digest of the state. Nothing happens unless it has changed. */
void gs_topic_update(gs_topic_t *topic, uint32_t digest);

/* Report that a board has told its state, after updating the digest for whatever was taken from it. */
void gs_topic_hear(gs_topic_t *topic, uint16_t board, bool agrees);

/* Likewise for a state that agrees and was broadcast. Once a few boards have done so, the neighbours have most likely heard
   it too, and are not told unless their greetings differ. */
void gs_topic_overhear(gs_topic_t *topic, uint16_t board);

/* Pay for a further frame that an exchange needs. The next exchanges then come later, and take more changes at once. */
void gs_gossip_pay(gs_gossip_t *gossip, size_t bytes);

/* Stretch the time to wait for an answer, which takes longer where many boards share the channel. */
uint32_t gs_gossip_stretch(const gs_gossip_t *gossip, uint32_t ms);

/* Have boards told, whether or not the digest has changed. */
void gs_topic_tell_neighbour(gs_topic_t *topic, uint16_t board);
void gs_topic_tell_neighbours(gs_topic_t *topic);
void gs_topic_tell_everybody(gs_topic_t *topic);

/* Return whether a board's last greeting had a digest of this topic. */
bool gs_topic_is_known_to(gs_topic_t *topic, uint16_t board);

/* Return whether that digest equalled this board's. */
bool gs_topic_was_greeted_alike(gs_topic_t *topic, uint16_t board);

/* Return whether there are neighbours, and all of them agree. */
bool gs_topic_is_settled(const gs_topic_t *topic);

#endif

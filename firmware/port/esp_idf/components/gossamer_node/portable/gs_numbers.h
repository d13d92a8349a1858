/* Numbers on MQTT messages (gossamer/link/mqtt.py): what hides that a broker gives a message twice, or loses it.

   A message is one encrypted frame behind the session of its sender and a number that counts up from 1, both u32,
   little-endian. This is a node's end: it sends on one topic and hears one. A message is kept until the other end has
   confirmed it.

   Until the coordinator is heard, every message begins a new session: a node may say HELLO for hours before anybody
   listens, and nobody shall ask for all of it. For the same reason the first message of a session is taken whatever its
   number is: those before it were meant for this node's life before its restart, or for nobody. So what strangers say
   here ends nothing either: the coordinator's next message begins its session anew. */
#ifndef GS_NUMBERS_H
#define GS_NUMBERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GS_ENVELOPE_BYTES 8u

typedef struct {
    uint32_t session;
    uint32_t number; /* 0: nothing */
} gs_mark_t;

typedef struct {
    gs_mark_t sent;     /* the newest */
    gs_mark_t got;      /* the newest of the other end */
    uint32_t confirmed; /* the newest of our numbers that the other end is known to have */
    bool heard;
    bool asked; /* for what is missing before a message that came too early */
    uint8_t *kept;
    size_t message_bytes; /* room for one */
    uint32_t places;
} gs_numbers_t;

/* Bytes of memory that keep `messages` messages with encrypted frames of up to `mtu` bytes. */
size_t gs_numbers_bytes(uint32_t mtu, uint32_t messages);

/* `kept`: gs_numbers_bytes of memory, aligned to 4. There is at least one place. */
void gs_numbers_init(gs_numbers_t *numbers, uint32_t session, uint8_t *kept, uint32_t mtu, uint32_t messages);

/* Begin the next message, and keep it. The caller writes `frame_len` bytes, at most the MTU, behind its envelope. It is
   valid until as many others were made as there are places. */
uint8_t *gs_numbers_next(gs_numbers_t *numbers, size_t frame_len, size_t *len);

typedef enum {
    GS_NUMBERS_FRAME, /* the frame stands behind the envelope */
    GS_NUMBERS_TWICE, /* it came before */
    GS_NUMBERS_EARLY, /* others are missing before it; it is dropped, and comes again with them */
    GS_NUMBERS_ASK,   /* the same, for the first time: tell the other end what we have */
    GS_NUMBERS_BAD,   /* no message */
} gs_numbers_take_t;

gs_numbers_take_t gs_numbers_take(gs_numbers_t *numbers, const uint8_t *message, size_t len);

/* Note that the other end has our messages up to `has`. A mark that is out of date changes nothing. */
void gs_numbers_confirm(gs_numbers_t *numbers, gs_mark_t has);

/* Whether the next message would take the place of one that is not confirmed. */
bool gs_numbers_is_full(const gs_numbers_t *numbers);

/* A message that is kept, by its number. */
const uint8_t *gs_numbers_kept(const gs_numbers_t *numbers, uint32_t number, size_t *len);

#endif

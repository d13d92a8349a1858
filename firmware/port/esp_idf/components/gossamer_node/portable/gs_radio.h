/* Frames over ESP-NOW: messages of 250 bytes at most, some lost, some twice, each from a known address.

   A frame is cut into fragments behind a header of eight bytes:

       u8 GS_RADIO_MARK, u8 fragment, u8 fragments, u8 0, u16 source node, u16 frame number    (little-endian)

   Fragments of a frame come in order or not at all, as one radio sends them one after the other and repeats one until
   it is acknowledged. So reassembly takes fragment 0, which opens a frame, and then the next one only; what does not fit
   closes the frame. It holds a bounded number of open frames, and the oldest gives way. Nothing here is believed: frames
   have tags and numbers of their own (SPEC.md 9), which the node checks. */
#ifndef GS_RADIO_H
#define GS_RADIO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GS_RADIO_MARK 0x47u
#define GS_RADIO_MESSAGE_BYTES 250u
#define GS_RADIO_HEADER_BYTES 8u
#define GS_RADIO_ROOM (GS_RADIO_MESSAGE_BYTES - GS_RADIO_HEADER_BYTES)
#define GS_RADIO_FRAME_BYTES_MAX (255u * GS_RADIO_ROOM)

/* Fragments of a frame; 0: it is empty or longer than GS_RADIO_FRAME_BYTES_MAX. */
uint32_t gs_radio_fragments(size_t frame_len);

/* Inbox places, one per fragment, that hold `frames` frames of `mtu` bytes. */
static inline uint32_t gs_radio_inbox_places(uint32_t frames, size_t mtu)
{
    return frames * (uint32_t)((mtu + GS_RADIO_ROOM - 1) / GS_RADIO_ROOM);
}

/* Whether a message has the form of a fragment. Other programs' messages may begin with the mark too. */
static inline bool gs_radio_is_fragment(const uint8_t *message, size_t len)
{
    return len > GS_RADIO_HEADER_BYTES && len <= GS_RADIO_MESSAGE_BYTES && message[0] == GS_RADIO_MARK &&
           message[1] < message[2] && message[3] == 0;
}

/* Write fragment `at` of a frame; returns the message's bytes. */
size_t gs_radio_cut(uint8_t message[GS_RADIO_MESSAGE_BYTES], uint16_t source, uint16_t number, const uint8_t *frame,
                    size_t frame_len, uint32_t at);

/* A frame that is open; `fragments` 0: the place is free. */
typedef struct {
    uint32_t age; /* the order in which places were taken */
    uint32_t len;
    uint16_t source;
    uint16_t number;
    uint8_t next;
    uint8_t fragments;
} gs_radio_place_t;

typedef struct {
    gs_radio_place_t *places;
    uint8_t *bytes;
    size_t frame_bytes;
    uint32_t count;
    uint32_t age;
    uint32_t dropped; /* messages that were none, and frames closed before their end */
} gs_radio_t;

/* `places`: `count` of them, at least one; `bytes`: count * frame_bytes. */
void gs_radio_init(gs_radio_t *radio, gs_radio_place_t *places, uint8_t *bytes, size_t frame_bytes, uint32_t count);

/* Take a message; returns the frame that it completes, valid until the next call, or NULL. */
const uint8_t *gs_radio_take(gs_radio_t *radio, const uint8_t *message, size_t len, size_t *frame_len);

#endif

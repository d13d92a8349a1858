/* The SEGMENT that carries a class's own arrays instead of coordinates of the model (SPEC.md 10.8). */
#ifndef GS_ARRAY_MESSAGE_H
#define GS_ARRAY_MESSAGE_H

#include "../gs_node_internal.h"
#include "gs_rules.h"

/* One array of a message. Its shape and its body stay in the message. */
typedef struct {
    uint32_t element; /* GS_ELEMENT_... */
    uint32_t rank;
    uint32_t size; /* The number of elements, which stops at UINT32_MAX. */
    const uint8_t *shape;
    const uint8_t *body;
    uint32_t body_bytes;
} gs_sent_array_t;

static inline bool gs_array_message_is(const uint8_t *message, size_t len)
{
    return len > 0 && message[0] == GS_CODING_ARRAYS;
}

/* Return the number of elements of an array, or UINT32_MAX if it has more. */
uint32_t gs_array_message_size(const gs_rules_array_t *array);

/* Write a message to node->message, and return its length. That is 0 if the arrays exceed the image's bounds. The floats
   are replaced by what a receiver will read, and are falsified first if `lies` is set. */
size_t gs_array_message_encode(gs_node_t *node, float field, const gs_rules_array_t *arrays, uint32_t count, bool lies);

/* Return GS_ERR_MALFORMED unless a message is well formed and within the image's bounds. Otherwise set *acceptable to
   whether a receiver may use it (SPEC.md 6.8). */
gs_err_t gs_array_message_check(const gs_config_t *config, const uint8_t *message, size_t len, bool *acceptable);

/* Find an array in a message that has passed that check; returns false if it has too few. */
bool gs_array_message_find(const uint8_t *message, size_t len, uint32_t position, gs_sent_array_t *sent);

/* Write its elements to `out`, which must have room for them and hold the same kind of element. Returns false if
   a whole number does not fit the type. */
bool gs_array_message_decode(const gs_config_t *config, const gs_sent_array_t *sent, void *out, uint32_t type);

/* Return the kind of element that a type of storage, GS_RULES_..., holds. */
static inline uint32_t gs_array_message_element(uint32_t type)
{
    return type == GS_RULES_F32 ? GS_ELEMENT_FLOAT : type == GS_RULES_BOOL ? GS_ELEMENT_BOOL : GS_ELEMENT_WHOLE;
}

#endif

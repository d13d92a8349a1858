#include "gs_native_drafts.h"

#include "gs_liar.h"
#include "gs_native_internal.h"
#include "gs_rules_internal.h"

uint32_t gs_native_pack_payload(gs_rules_node_t *view, const uint8_t *payload, size_t len)
{
    gs_node_t *node = view->node;
    return gs_native_write_message(node->port.ctx, payload, len) ? gs_rules_note_packed(node, len) : 0;
}

const uint8_t *gs_native_waiting_payload(const gs_rules_node_t *view, uint32_t message, uint32_t *len)
{
    return message < view->messages ? gs_rules_waiting_arrays(view->node, message, len) : NULL;
}

void gs_native_falsify(const gs_rules_node_t *view, float *values, uint32_t count, uint32_t first)
{
    for (uint32_t i = 0; i < count; ++i) {
        values[i] = gs_liar_value(view->node, first + i, values[i]);
    }
}

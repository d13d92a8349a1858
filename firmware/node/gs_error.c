/* How the coordinator hears of errors. */
#include "rules/gs_own_rules.h"

/* Write a text, as far as there is room. */
static size_t write_text(uint8_t *out, size_t len, const char *text)
{
    while (*text && len < GS_ERROR_BYTES_MAX) {
        out[len++] = (uint8_t)*text++;
    }
    return len;
}

gs_err_t gs_node_tell_error(gs_node_t *node, gs_err_t err)
{
    const char *text = gs_err_text(err);
    size_t len = GS_NONCE_BYTES;
    memcpy(node->message, node->nonces, len);
    gs_store_u32(node->message + len, (uint32_t)(int32_t)err);
    len += 4;
    if (err == GS_ERR_RULES_FAULT) {
        len = write_text(node->message, len, gs_rules_failed_at(node, &text));
        len = write_text(node->message, len, ": ");
    }
    len = write_text(node->message, len, text);
    gs_node_tell(node, GS_MESSAGE_ERROR, node->message, len);
    return err;
}

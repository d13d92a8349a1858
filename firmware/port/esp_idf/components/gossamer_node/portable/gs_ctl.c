#include "gs_ctl.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void gs_ctl_begin(gs_ctl_t *ctl, uint32_t node)
{
    memset(ctl, 0, sizeof *ctl);
    ctl->node = node;
}

static bool key_is(const gs_ctl_t *ctl, const char *text)
{
    return ctl->key_len == strlen(text) && memcmp(ctl->key, text, ctl->key_len) == 0;
}

static bool key_is_node(const gs_ctl_t *ctl)
{
    uint32_t number = 0;
    for (size_t i = 0; i < ctl->key_len; ++i) {
        if (ctl->key[i] < '0' || ctl->key[i] > '9') {
            return false;
        }
        number = number * 10 + (uint32_t)(ctl->key[i] - '0'); /* no wrap: GS_CTL_KEY_BYTES digits at most */
    }
    return ctl->key_len > 0 && number == ctl->node;
}

static void end_number(gs_ctl_t *ctl)
{
    if (!ctl->in_number) {
        return;
    }
    ctl->in_number = false;
    if (ctl->is_ours && ctl->depth == 3 && ctl->value <= UINT32_MAX) {
        if (ctl->values == 0) {
            ctl->mark.session = (uint32_t)ctl->value;
        } else if (ctl->values == 1) {
            ctl->mark.number = (uint32_t)ctl->value;
        }
        ++ctl->values;
    }
}

static void in_string(gs_ctl_t *ctl, char byte)
{
    if (byte == '"') {
        ctl->in_string = false;
    } else if (ctl->key_len < GS_CTL_KEY_BYTES) {
        ctl->key[ctl->key_len++] = byte;
    } else {
        ctl->key[0] = '?'; /* longer than any key of ours */
    }
}

static void open(gs_ctl_t *ctl, char byte)
{
    if (ctl->depth == 1) {
        ctl->in_have = byte == '{' && key_is(ctl, "have");
        ctl->has_have |= ctl->in_have;
    } else if (ctl->depth == 2) {
        ctl->is_ours = byte == '[' && ctl->in_have && key_is_node(ctl);
        ctl->values = 0;
    }
    if (ctl->depth < UINT8_MAX) {
        ++ctl->depth;
    }
}

static void close(gs_ctl_t *ctl)
{
    if (ctl->depth > 0) {
        --ctl->depth;
    }
    if (ctl->depth == 2 && ctl->is_ours && ctl->values != 2) {
        ctl->mark = (gs_mark_t){0};
    }
    if (ctl->depth <= 2) {
        ctl->is_ours = false;
    }
    if (ctl->depth <= 1) {
        ctl->in_have = false;
    }
}

static void take(gs_ctl_t *ctl, char byte)
{
    if (ctl->in_string) {
        in_string(ctl, byte);
        return;
    }
    if (byte >= '0' && byte <= '9') {
        ctl->value = ctl->in_number ? ctl->value : 0;
        ctl->in_number = true;
        if (ctl->value <= UINT32_MAX) {
            ctl->value = ctl->value * 10 + (uint64_t)(byte - '0');
        }
        return;
    }
    end_number(ctl);
    switch (byte) {
    case '"':
        ctl->in_string = true;
        ctl->key_len = 0;
        break;
    case '{':
    case '[':
        open(ctl, byte);
        break;
    case '}':
    case ']':
        close(ctl);
        break;
    case 't': /* of true */
        ctl->ask |= ctl->depth == 1 && key_is(ctl, "ask");
        ctl->restart |= ctl->depth == 1 && key_is(ctl, "restart");
        ctl->encrypts |= ctl->depth == 1 && key_is(ctl, "encrypts");
        break;
    default:
        break;
    }
}

void gs_ctl_feed(gs_ctl_t *ctl, const char *text, size_t len)
{
    for (size_t i = 0; i < len; ++i) {
        take(ctl, text[i]);
    }
}

size_t gs_ctl_write(char text[GS_CTL_BYTES], uint32_t node, gs_mark_t got, bool ask)
{
    char have[48] = "";
    if (got.number) {
        (void)snprintf(have, sizeof have, "\"%" PRIu32 "\": [%" PRIu32 ", %" PRIu32 "]", node, got.session, got.number);
    }
    return (size_t)snprintf(text, GS_CTL_BYTES, "{\"have\": {%s}, \"ask\": %s, \"encrypts\": true}", have,
                            ask ? "true" : "false");
}

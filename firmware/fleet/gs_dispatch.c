/* Which module takes a frame from the radio (SPEC.md 15.5). A new message needs one row in `messages`. */
#include "asking/gs_asking.h"
#include "board/gs_fleet_board.h"
#include "gs_uses.h"
#include "outputs/gs_outputs.h"
#include "regions/gs_regions.h"

/* A row has one of the two functions, or none if this build lacks its module. */
typedef struct {
    uint8_t type;
    /* For a message that the module authenticates itself. It may be a replay, or a copy that another board passed on, so
       it never shows where its sender is. */
    void (*hear_bytes)(gs_fleet_t *fleet, const uint8_t *bytes, size_t len);
    /* For a frame whose tag has been checked. Returns whether it shows that its sender is in reach. */
    bool (*hear_frame)(gs_fleet_t *fleet, const gs_frame_t *frame);
} message_t;

static bool hear_owner(gs_fleet_t *fleet, const gs_frame_t *ask)
{
    gs_owner_hear(fleet, ask);
    return false;
}

/* Data types without a row belong to the learner. A board without outputs still answers offers of them. */
static const message_t messages[] = {
    {GS_MESSAGE_HELLO, .hear_frame = gs_fleet_hear_here},
    {GS_OWNER_ASK, .hear_frame = hear_owner},
    {GS_MESSAGE_QUESTION, .hear_bytes = GS_IF_USED(GS_USES_ASKING, gs_asking_hear)},
    {GS_MESSAGE_ANSWER, .hear_bytes = GS_IF_USED(GS_USES_ASKING, gs_asking_hear)},
    {GS_MESSAGE_OUTPUTS, .hear_bytes = gs_outputs_hear},
    {GS_MESSAGE_REGIONS, .hear_bytes = GS_IF_USED(GS_USES_REGIONS, gs_regions_hear)},
};

static const message_t *find_message(uint8_t type)
{
    for (size_t i = 0; i < sizeof messages / sizeof *messages; ++i) {
        if (messages[i].type == type) {
            return &messages[i];
        }
    }
    return NULL;
}

/* Parse a frame and check its tag. A frame with a wrong tag is reported, since it comes from another fleet or model. */
static bool authenticate(gs_fleet_t *fleet, const uint8_t *bytes, size_t len, gs_frame_t *frame)
{
    const uint32_t refused = gs_wire_parse(frame, bytes, len, &fleet->key);
    if (refused && refused != GS_METRIC_DROPPED_LENGTH) {
        fleet->stranger_ms = gs_fleet_now(fleet);
        gs_fleet_set_trouble(fleet, GS_TROUBLE_STRANGER, true);
    }
    return !refused;
}

bool gs_fleet_on_frame(gs_fleet_t *fleet, const uint8_t *bytes, size_t len)
{
    if (len < GS_HEADER_BYTES) {
        return false;
    }
    /* Only a new greeting can show that an incompatible board has been updated. */
    if (bytes[1] >= GS_DATA_TYPE_MIN && gs_around_is_incompatible(&fleet->around, gs_load_u16(bytes + 4))) {
        return false;
    }
    const message_t *message = find_message(bytes[1]);
    if (message && !message->hear_frame) {
        if (message->hear_bytes) {
            message->hear_bytes(fleet, bytes, len);
        }
        return false;
    }
    if (!message && bytes[1] >= GS_DATA_TYPE_MIN) {
        return fleet->learner->hear && fleet->learner->hear(fleet, bytes, len);
    }
    gs_frame_t frame;
    return authenticate(fleet, bytes, len, &frame) && message && message->hear_frame(fleet, &frame);
}

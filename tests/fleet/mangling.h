/* The part of sharing.c that sends boards changed copies of frames, as a faulty board with the fleet's key might. */
#ifndef MANGLING_H
#define MANGLING_H

static uint32_t draw_edge(void)
{
    static const uint32_t edges[] = {0, 1, 2, 0xFFFF, 0x10000, 0xFFF00000, UINT32_MAX - 1, UINT32_MAX};
    return edges[draw(8)];
}

/* This field holds a burst's number and the mark of a repeat, or else the sender's abilities and the board that shall answer. */
static uint32_t change_round(uint32_t round, uint16_t receiver)
{
    switch (draw(5)) {
    case 0:
        return round ^ GS_BURST_REPEATED;
    case 1:
        return (round & 0xFFFF0000) | draw(5);
    case 2:
        return (round & 0xFFFF) | (uint32_t)receiver << 16;
    case 3:
        return (round & 0xFFFF) | (uint32_t)GS_EVERYBODY << 16;
    default:
        return draw_edge();
    }
}

static void change_frame(gs_frame_t *frame, uint8_t payload[FRAME_BYTES], uint16_t receiver)
{
    const uint32_t how = draw(13);
    if (how < 3) {
        payload[ENVELOPE_BYTES + draw(22)] = (uint8_t)draw(draw(2) ? 4 : 256);
    } else if (how < 6) {
        gs_store_u32(payload + ENVELOPE_BYTES + 4 * draw(5), draw_edge());
    } else if (how < 8) {
        frame->len = draw(2) ? draw(FRAME_BYTES) : GS_SEAL_BYTES + (draw(2) ? 2 + 14 * draw(70) : 4 * draw(8));
    } else if (how == 8) {
        payload[draw(frame->len + 1) % FRAME_BYTES] = (uint8_t)draw(256);
    } else if (how == 9) {
        frame->type = (uint8_t)(GS_DATA_TYPE_MIN + draw(GS_MESSAGE_RELAYED + 1 - GS_DATA_TYPE_MIN));
        frame->fragments = (uint16_t)draw(4);
        frame->fragment = (uint16_t)draw(3);
    } else if (how == 10) {
        frame->dst = frame->dst == GS_EVERYBODY ? receiver : GS_EVERYBODY;
    } else {
        frame->round = change_round(frame->round, receiver);
    }
}

/* Send a board changed copies of frames that were sent, from strangers or else from their senders. Their tags are valid unless
   they are cut short. Of the changed frames that it decrypts, print how many were broadcasts, and how many had another round. */
static void attack(board_t *board, uint32_t count, bool keeps_sender)
{
    static uint32_t lead; /* of the numbers, since a known one is refused before the contents are read */
    const gs_fleet_t *fleet = &board->fleet;
    uint32_t broadcasts = 0;
    uint32_t rounds = 0;
    for (uint32_t i = 0; i < count; ++i) {
        uint8_t payload[FRAME_BYTES] = {0};
        uint8_t bytes[GS_HEADER_BYTES + FRAME_BYTES + GS_TAG_BYTES];
        gs_frame_t sent;
        const frame_t *model = caught[draw(caught_count)];
        CHECK(!gs_wire_parse(&sent, model->bytes, model->len, &fleet->key));
        gs_frame_t frame = sent;
        frame.payload = memcpy(payload, sent.payload, sent.len);
        frame.dst = sent.dst == GS_EVERYBODY ? GS_EVERYBODY : fleet->id;
        lead += 64;
        frame.seq += draw(8) ? lead : 0;
        if (!keeps_sender) {
            frame.src = (uint16_t)(draw(8) ? BOARDS : draw(0x10000));
        }
        const uint32_t changes = draw(4);
        for (uint32_t change = 0; change < changes; ++change) {
            change_frame(&frame, payload, fleet->id);
        }
        const size_t len = gs_wire_pack(&frame, &fleet->key, bytes);
        const uint32_t before = opened;
        deliver(board, bytes, draw(20) ? len : draw((uint32_t)len));
        if (opened > before && changes > 0) {
            broadcasts += frame.dst == GS_EVERYBODY;
            rounds += frame.round != sent.round;
        }
    }
    printf("%u %u", broadcasts, rounds);
}

static uint32_t count_visitors(const gs_fleet_t *fleet)
{
    return gs_around_count_present(&fleet->around) - gs_around_count_hosts(&fleet->around);
}

/* Send a board changed copies of the last greeting, with valid tags, from strangers or else from its sender. Print how many
   have changed what a visitor knows of its host, and how many have come from a visitor. */
static void mangle_greetings(board_t *board, uint32_t count, bool keeps_sender)
{
    static const uint32_t edges[] = {0, 1, 63, 64, 0xFFFF, 0x10000, 60000, 60001, INT32_MAX, UINT32_MAX};
    uint8_t payload[400];
    uint8_t bytes[GS_HEADER_BYTES + sizeof payload + GS_TAG_BYTES];
    const gs_fleet_t *fleet = &board->fleet;
    uint32_t from_hosts = 0;
    uint32_t from_visitors = 0;
    for (uint32_t i = 0; i < count; ++i) {
        gs_frame_t frame;
        CHECK(!gs_wire_parse(&frame, greeting->bytes, greeting->len, &fleet->key));
        for (size_t at = 0; at < sizeof payload; ++at) {
            payload[at] = at < frame.len ? frame.payload[at] : (uint8_t)draw(256);
        }
        for (uint32_t changes = draw(4); changes > 0; --changes) {
            const uint32_t at = 2 * draw(frame.len / 2);
            gs_store_u32(payload + at, draw(2) ? edges[draw(10)] : draw(UINT32_MAX));
        }
        frame.payload = payload;
        frame.len = draw(3) ? frame.len : draw(sizeof payload);
        if (!keeps_sender) {
            frame.src = (uint16_t)(draw(2) ? BOARDS + draw(80) : BOARDS + draw(0x10000 - BOARDS));
        }
        const gs_visit_t before = fleet->visit;
        const uint32_t visitors = count_visitors(fleet);
        deliver(board, bytes, gs_wire_pack(&frame, &fleet->key, bytes));
        from_hosts += memcmp(before.digests, fleet->visit.digests, sizeof before.digests) != 0;
        from_visitors += count_visitors(fleet) > visitors;
    }
    printf("%u %u", from_hosts, from_visitors);
}

#endif

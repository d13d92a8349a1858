#include "gs_ethernet.h"

#include <stddef.h>
#include <string.h>

/* An OpenCores Ethernet MAC. Its first descriptor transmits, and those after it receive. */
#define MAC(number) (*(volatile uint32_t *)(0x9D030000u + 4u * (number)))
#define MAC_MODE MAC(0)
#define MAC_EVENTS MAC(1)
#define MAC_INTERRUPTS MAC(2)
#define MAC_TRANSMITTERS MAC(8)
#define DESCRIPTOR_STATUS(number) MAC(256u + 2u * (number))
#define DESCRIPTOR_ADDRESS(number) MAC(257u + 2u * (number))
#define MODE_RECEIVE 0x0001u
#define MODE_TRANSMIT 0x0002u
#define MODE_ANY_ADDRESS 0x0020u
#define MODE_ANY_LENGTH 0x4000u
#define EVENT_RECEIVED 0x04u
#define STATUS_LAST 0x2000u
#define STATUS_INTERRUPT 0x4000u
#define STATUS_ARMED 0x8000u

#define RECEIVERS 4u     /* the host has at most one packet of data and two of credits under way */
#define SENT_BYTES 1400u /* of data in a packet */
#define DELIMITER 0u     /* of frames */

typedef struct {
    uint32_t bytes;
    uint32_t credits;
} header_t;

typedef struct {
    header_t header;
    uint8_t data[1u << 16]; /* the most that the controller writes */
} packet_t;

typedef struct {
    uint32_t is_connected; /* set by whoever starts the emulator */
    uint32_t credits;
    uint32_t next;    /* of the receivers */
    uint32_t read;    /* bytes of `in` */
    bool is_in_frame; /* the last packet ended within a frame, so a lone delimiter must not wait */
    packet_t in;
    packet_t out;
    packet_t receivers[RECEIVERS];
} line_t;

/* From the linker script: outside the RAM that stands for the chip's, and zero at the start. */
extern line_t gs_ethernet;
static line_t *const line = &gs_ethernet;

/* Keep the compiler from moving accesses to packets across those to the controller. */
static void barrier(void)
{
    __asm__ volatile("" ::: "memory");
}

/* The emulated controller has copied the packet when this returns. */
static void transmit(const header_t *header)
{
    DESCRIPTOR_ADDRESS(0) = (uint32_t)(uintptr_t)header;
    barrier();
    DESCRIPTOR_STATUS(0) = (sizeof *header + header->bytes) << 16 | STATUS_ARMED | STATUS_LAST;
    barrier();
}

static void arm(uint32_t receiver)
{
    barrier();
    DESCRIPTOR_STATUS(1 + receiver) = STATUS_ARMED | STATUS_INTERRUPT | (receiver == RECEIVERS - 1 ? STATUS_LAST : 0);
}

/* Data is copied out of the receivers, so that credits can pass it while the node only sends. */
static void take_packets(void)
{
    for (; !(DESCRIPTOR_STATUS(1 + line->next) & STATUS_ARMED); line->next = (line->next + 1) % RECEIVERS) {
        barrier();
        const packet_t *packet = &line->receivers[line->next];
        line->credits += packet->header.credits;
        if (packet->header.bytes > 0) {
            memcpy(&line->in, packet, sizeof packet->header + packet->header.bytes);
            line->read = 0;
        }
        arm(line->next);
    }
}

static bool has_room(void)
{
    if (line->credits == 0) {
        take_packets();
    }
    return line->credits > 0;
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

static size_t write(const uint8_t *bytes, size_t len)
{
    header_t *header = &line->out.header;
    const size_t taken = smaller(len, SENT_BYTES - header->bytes);
    const bool ends_frame = bytes[taken - 1] == DELIMITER;
    memcpy(line->out.data + header->bytes, bytes, taken);
    header->bytes += taken;
    if (header->bytes == SENT_BYTES || (ends_frame && (header->bytes > 1 || line->is_in_frame))) {
        transmit(header);
        header->bytes = 0;
        line->is_in_frame = !ends_frame;
        --line->credits;
    }
    return taken;
}

static bool has_byte(void)
{
    if (line->read == line->in.header.bytes) {
        take_packets();
    }
    return line->read < line->in.header.bytes;
}

static size_t read(uint8_t *bytes, size_t capacity)
{
    static const header_t one_more = {.credits = 1};
    if (!has_byte()) {
        return 0;
    }
    const size_t len = smaller(capacity, line->in.header.bytes - line->read);
    memcpy(bytes, line->in.data + line->read, len);
    line->read += len;
    if (line->read == line->in.header.bytes) {
        transmit(&one_more);
    }
    return len;
}

/* The interrupt only ends the processor's sleep. */
static void on_interrupt(void)
{
    MAC_EVENTS = EVENT_RECEIVED;
}

const gs_ethernet_t *gs_ethernet_open(void)
{
    static const gs_ethernet_t ethernet = {has_room, write, has_byte, read, on_interrupt};
    if (!line->is_connected) {
        return NULL;
    }
    MAC_TRANSMITTERS = 1;
    for (uint32_t receiver = 0; receiver < RECEIVERS; ++receiver) {
        DESCRIPTOR_ADDRESS(1 + receiver) = (uint32_t)(uintptr_t)&line->receivers[receiver];
        arm(receiver);
    }
    MAC_INTERRUPTS = EVENT_RECEIVED;
    MAC_MODE = MODE_RECEIVE | MODE_TRANSMIT | MODE_ANY_ADDRESS | MODE_ANY_LENGTH;
    return &ethernet;
}

/* firmware/selftest/measure.c on this machine: its line is an open socket, its flash a file that stays when it is killed.

   With GS_FLASH_US, "ERASE,PROGRAM", its clock advances only by those times, and counts GS_MHZ cycles in each. */
#define _DEFAULT_SOURCE // clock_gettime, usleep

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "../../firmware/selftest/measure.c"

#define BYTES (4u << 20)
#define CHECKPOINTS 0x300000u

const uint8_t gs_checkpoints_offset[1] = {0};

static int line;
static uint8_t *flash;
static uint8_t said[4096];
static size_t said_len;
static unsigned erase_us = 2000, program_us = 50, own_mhz;
static uint32_t own_cycles;

static void spend(unsigned time_us)
{
    own_cycles += time_us * own_mhz;
    usleep(own_mhz ? 0 : time_us);
}

void gs_board_init(void)
{
    line = atoi(getenv("GS_LINE"));
    flash = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, open(getenv("GS_FLASH"), O_RDWR), 0);
    if (getenv("GS_FLASH_US") && sscanf(getenv("GS_FLASH_US"), "%u,%u", &erase_us, &program_us) == 2) {
        own_mhz = (unsigned)atoi(getenv("GS_MHZ"));
    }
}

void gs_board_put(uint8_t byte)
{
    said[said_len++] = byte;
    if (byte == 0 || said_len == sizeof said) {
        for (size_t at = 0; at < said_len;) {
            const ssize_t count = write(line, said + at, said_len - at);
            if (count <= 0) {
                exit(1);
            }
            at += (size_t)count;
        }
        said_len = 0;
    }
}

int gs_board_get(void)
{
    static uint8_t came[4096];
    static ssize_t len, at;
    if (at == len) {
        struct pollfd asked = {.fd = line, .events = POLLIN};
        at = len = 0;
        if (poll(&asked, 1, 0) > 0 && (len = read(line, came, sizeof came)) <= 0) {
            exit(0);
        }
    }
    return at < len ? came[at++] : -1;
}

void gs_board_wait(void)
{
    struct pollfd asked = {.fd = line, .events = POLLIN};
    (void)poll(&asked, 1, 1000);
}

/* 160 MHz, or what the test says. */
uint32_t gs_board_cycles(void)
{
    if (own_mhz) {
        return own_cycles;
    }
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint32_t)(((uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec) * 160 / 1000);
}

void gs_board_describe(void (*tell)(const char *text))
{
    tell(getenv("GS_WORDS"));
}

void gs_board_halt(void)
{
    exit(1);
}

static uint8_t *place(uint32_t offset)
{
    return flash + CHECKPOINTS + (offset - region());
}

gs_err_t gs_spi_flash_read(uint32_t offset, uint8_t *data, size_t len)
{
    memcpy(data, place(offset), len);
    return GS_OK;
}

gs_err_t gs_spi_flash_erase(uint32_t offset)
{
    uint8_t erased[GS_FLASH_SECTOR_BYTES];
    memset(erased, 0xFF, sizeof erased);
    spend(memcmp(place(offset), erased, sizeof erased) ? erase_us : erase_us / 10); /* as some chips do */
    memcpy(place(offset), erased, sizeof erased);
    return GS_OK;
}

gs_err_t gs_spi_flash_program(uint32_t offset, const uint8_t *data, size_t len)
{
    for (size_t i = 0; i < len; ++i) {
        place(offset)[i] &= data[i];
    }
    spend(program_us);
    return GS_OK;
}

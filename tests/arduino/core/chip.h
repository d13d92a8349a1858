/* What a board shares with its test, in the file STUB_CHIP. It outlasts restarts. boards.py reads the fields from here. */
#pragma once

#include <stdint.h>

typedef struct {
    /* The hardware and its surroundings, which a test may change at any time. */
    int64_t mac;
    int64_t cores;
    int64_t boot_us;   /* from a reset or a wake to setup() */
    int64_t step_us;   /* of one training step */
    int64_t window_us; /* to compute the features of a window */
    int64_t erase_us;  /* of one sector */
    int64_t page_us;   /* to write one page */
    int64_t wifi_start_us;
    int64_t wifi_bytes; /* of heap, while Wi-Fi is on */
    int64_t router_channel;
    int64_t lacks_esp_now; /* It cannot be started. */
    int64_t cannot_send;
    int64_t baud;       /* 0: typed text arrives at once, and none is lost */
    int64_t level;      /* of every analog pin */
    int64_t is_pressed; /* the BOOT button */
    int64_t signal_began_us;
    int64_t mpu_rate_hz;     /* of the signal that an MPU-6050 on the I2C bus measures; 0: there is none */
    int64_t mpu_lost_power;  /* It is as after a power-up at the next transfer, which clears this. */
    int64_t gives_rows_once; /* The sensor refuses to be read until it has a new row. */
    int64_t cut_in;          /* The power fails at this write or erase, counted from now. 0: never */
    int64_t cut_percent;     /* the part of that operation that is still done */

    /* The state. */
    int64_t now_us; /* the room's time */
    int64_t noise;
    int64_t reset_reason;
    int64_t channel; /* 0: the station is off */
    int64_t power;   /* in quarters of a dBm; 0: the default */

    /* Totals, which a test may reset. */
    int64_t boots;
    int64_t used_pins; /* one bit each */
    int64_t reads;
    int64_t writes;
    int64_t erases;
    int64_t steps;
    int64_t packets;
    int64_t lost_bytes; /* of typed text */
    int64_t noiseless_draws;
    int64_t awake_us; /* This includes the following times. */
    int64_t compute_us;
    int64_t flash_us;
    int64_t radio_us;
    int64_t send_us;
} chip_t;

extern chip_t *chip;

/* Keep the calling task's core busy. Tasks of a higher priority interrupt it. */
void chip_compute(int64_t us);

/* Tell the room a word, a number and some bytes. */
void chip_report(const char *word, int64_t number, const void *data, uint32_t len);

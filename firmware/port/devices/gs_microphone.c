/* The microphone of `fleet.board`: PDM, I2S with the format of an INMP441, or an analog one behind a codec.

   A trace holds what the application should feed, so the microphone sends it divided by the board's `microphone.gain`. */
#include "gs_models.h"

#ifdef BOARD_MICROPHONE_DATA

#define OWN_CLOCK_RATE_HZ 16000u /* A microphone that drives the clocks has this rate. */
#define PDM_CLOCK_MIN_HZ 1000000u
#define PDM_CLOCK_MAX_HZ 4000000u

/* The trace is interpolated with a sinc in a Hann window. The phases are exact for 2, 3, 4 and 6 times its rate. */
#define SINC_TAPS 32u
#define SINC_PHASES 12u
#define SINC_ONE 16384
#define SOUND_SAMPLES 192u

static int16_t sinc[SINC_PHASES][SINC_TAPS];

static void compute_sinc(void)
{
    const uint32_t half = SINC_TAPS / 2 * SINC_PHASES;
    for (uint32_t phase = 0; phase < SINC_PHASES; ++phase) {
        for (uint32_t tap = 0; tap < SINC_TAPS; ++tap) {
            const uint32_t away = (uint32_t)abs((int)((tap + 1) * SINC_PHASES - phase) - (int)half);
            const int64_t window = ((int64_t)GS_SINE_ONE + gs_sine(away + half / 2, 2 * half)) / 2;
            const int64_t top = gs_sine(away, 2 * SINC_PHASES) * window / GS_SINE_ONE * SINC_ONE * SINC_PHASES;
            /* 355 / 113 stands for pi. */
            sinc[phase][tap] = (int16_t)(away ? gs_divide(top * 113, (int64_t)GS_SINE_ONE * away * 355) : SINC_ONE);
        }
    }
}

static bool find_sample(int64_t number, gs_scene_row_t *row)
{
    return number >= 0 && gs_scene_find(((uint64_t)number * GS_SECOND_US + GS_SECOND_US / 2) / gs_device.rate_hz, row);
}

/* Copy samples, which are counted from the fleet's start. A gap is silent. */
static void load_sound(int64_t first, uint32_t count, int16_t *samples)
{
    const int64_t block = gs_port_row_numbers();
    for (uint32_t done = 0; done < count;) {
        gs_scene_row_t row;
        if (!find_sample(first + done, &row)) {
            samples[done++] = 0;
            continue;
        }
        const int64_t offset = gs_clamp(first + done - (int64_t)row.ms * gs_device.rate_hz / 1000, 0, block - 1);
        const uint32_t part = (uint32_t)gs_clamp(count - done, 1, block - offset);
        gs_port_copy_numbers(row.number, (uint32_t)offset, part, samples + done);
        done += part;
    }
}

static int32_t interpolate(const int16_t *samples, uint32_t phase)
{
    if (phase == 0) {
        return samples[SINC_TAPS / 2 - 1] * SINC_ONE;
    }
    int32_t sum = 0; /* The taps' magnitudes add up to less than 4, so this cannot overflow. */
    for (uint32_t tap = 0; tap < SINC_TAPS; ++tap) {
        sum += samples[tap] * sinc[phase][tap];
    }
    return sum;
}

/* Write SINC_ONE times the sound at the end of each frame. */
static void resample(uint32_t rate_hz, uint64_t first_frame, uint32_t count, int32_t *levels)
{
    static int16_t samples[SOUND_SAMPLES];
    gs_scene_row_t row;
    if (sinc[0][SINC_TAPS / 2 - 1] == 0) {
        compute_sinc();
    }
    for (uint32_t done = 0; done < count;) {
        const uint64_t place = (first_frame + done + 1) * gs_device.rate_hz; /* A sample has rate_hz places. */
        const uint32_t rest = (uint32_t)(place % rate_hz);
        const uint32_t needed = (rest + (count - done - 1) * gs_device.rate_hz) / rate_hz + SINC_TAPS;
        const uint32_t loaded = needed < SOUND_SAMPLES ? needed : SOUND_SAMPLES;
        if (!find_sample((int64_t)(place / rate_hz), &row)) {
            gs_delivery_mark_gap();
        }
        load_sound((int64_t)(place / rate_hz) - (SINC_TAPS / 2 - 1), loaded, samples);
        for (uint32_t at = rest; done < count && at < (loaded - SINC_TAPS + 1) * rate_hz; at += gs_device.rate_hz) {
            const uint32_t phases = at * SINC_PHASES / rate_hz;
            levels[done++] = interpolate(samples + phases / SINC_PHASES, phases % SINC_PHASES);
        }
    }
}

static bool is_microphone_wired(const gs_i2s_link_t *link)
{
#ifdef BOARD_MICROPHONE_PDM
    const bool has_mode = gs_is_as_wired("the microphone sends PDM, but I2S is in standard mode", link->is_pdm, true);
#else
    const bool has_mode = gs_is_as_wired("I2S is in PDM mode, but the microphone is not", link->is_pdm, false) &&
                          gs_is_as_wired("I2S has WS on GPIO {}, but the microphone's is on {}", link->word_select_pin,
                                         BOARD_MICROPHONE_WORD_SELECT);
#endif
    return has_mode && !gs_device_state.is_unplugged && gs_board_has_power() &&
           gs_is_as_wired("I2S has its clock on GPIO {}, but the microphone's is on {}", link->clock_pin,
                          BOARD_MICROPHONE_CLOCK) &&
           gs_is_as_wired("I2S reads data from GPIO {}, but the microphone sends on {}", link->data_pin,
                          BOARD_MICROPHONE_DATA) &&
           (BOARD_MICROPHONE_MASTER_CLOCK < 0 ||
            gs_is_as_wired("I2S has MCLK on GPIO {}, but the codec's is on {}", link->master_clock_pin,
                           BOARD_MICROPHONE_MASTER_CLOCK)) &&
           gs_is_as_wired("both I2S and the microphone drive the clocks; use I2S_ROLE_SLAVE",
                          link->drives_clocks && BOARD_MICROPHONE_IS_SECONDARY, false);
}

static gs_slot_t microphone_slot(const gs_i2s_link_t *link, bool is_right)
{
#if defined(BOARD_MICROPHONE_ES7210)
    return gs_es7210_slot(link, is_right);
#elif defined(BOARD_MICROPHONE_ES8311)
    return gs_es8311_slot(link, is_right);
#else
    const uint32_t clock_hz = link->rate_hz * link->frame_clocks;
    if (is_right != BOARD_MICROPHONE_IS_RIGHT) {
        gs_note_trouble(is_right ? "I2S reads the right slot, but the microphone sends in the left one"
                                 : "I2S reads the left slot, but the microphone sends in the right one",
                        0, 0);
    } else if (link->is_pdm && (clock_hz < PDM_CLOCK_MIN_HZ || clock_hz > PDM_CLOCK_MAX_HZ)) {
        gs_note_trouble("the PDM clock is {} Hz, but a microphone needs 1 to 4 MHz", (int32_t)clock_hz, 0);
    } else if (link->is_pdm) {
        return (gs_slot_t){.bits = 16};
    } else if (gs_is_as_wired("a slot has {} bits, but the microphone needs {}", (int32_t)link->frame_clocks / 2, 32)) {
        return (gs_slot_t){.bits = 24, .skips_a_bit = true};
    }
    return (gs_slot_t){0};
#endif
}

/* Return the factor from the result of `resample` to a 32-bit word, with 16 fractional bits. */
static int64_t word_factor(int32_t gain_half_db)
{
    const int64_t half_db = 69419; /* This is 10^(1/40), likewise. */
    int64_t factor = (int64_t)(65536.0 * 65536.0 / SINC_ONE / (double)BOARD_MICROPHONE_GAIN);
    for (int32_t i = 0; i < abs((int)gain_half_db); ++i) {
        factor = gain_half_db > 0 ? gs_divide(factor * half_db, 65536) : gs_divide(factor * 65536, half_db);
    }
    return gs_clamp(factor, 0, INT32_MAX);
}

/* Return 16 random bits. Like a real converter's noise, they keep a sound below one step from becoming silence. */
static uint32_t dither(uint64_t frame)
{
    const uint32_t golden = 0x9e3779b1u;
    const uint32_t mixed = (uint32_t)frame * golden;
    return (mixed ^ mixed >> 15) * golden >> 16;
}

uint32_t gs_microphone_rate_hz(const gs_i2s_link_t *link)
{
    if (link->drives_clocks || gs_device.kind != GS_DEVICE_MICROPHONE) {
        return link->rate_hz;
    }
    const bool has_clocks =
        gs_is_as_wired("nobody drives the I2S clocks; use I2S_ROLE_MASTER", BOARD_MICROPHONE_IS_SECONDARY, true);
    return has_clocks ? OWN_CLOCK_RATE_HZ : 0;
}

void gs_microphone_send(const gs_i2s_link_t *link, bool is_right, uint64_t first_frame, uint32_t count, uint32_t *words)
{
    const bool is_there = gs_device.kind == GS_DEVICE_MICROPHONE && is_microphone_wired(link);
    const gs_slot_t slot = is_there ? microphone_slot(link, is_right) : (gs_slot_t){0};
    if (slot.bits == 0) {
        memset(words, 0, count * sizeof *words);
        return;
    }
    (void)gs_is_as_wired("every sample is shifted by a bit, because only one side has the Philips format",
                         link->skips_a_bit, slot.skips_a_bit);
    const int64_t factor = word_factor(slot.gain_half_db);
    const uint32_t step = 1u << (32 - slot.bits);
    resample(gs_microphone_rate_hz(link), first_frame, count, (int32_t *)words);
    for (uint32_t i = 0; i < count; ++i) {
        const uint32_t word = (uint32_t)gs_clamp((int32_t)words[i] * factor / 65536 + dither(first_frame + i) % step,
                                                 INT32_MIN, INT32_MAX) &
                              ~(step - 1);
        words[i] = link->skips_a_bit == slot.skips_a_bit ? word : slot.skips_a_bit ? word >> 1 : word << 1;
    }
}

#else /* The board has no microphone. */

uint32_t gs_microphone_rate_hz(const gs_i2s_link_t *link)
{
    return link->rate_hz;
}

void gs_microphone_send(const gs_i2s_link_t *link, bool is_right, uint64_t first_frame, uint32_t count, uint32_t *words)
{
    (void)link;
    (void)is_right;
    (void)first_frame;
    memset(words, 0, count * sizeof *words);
}

#endif

/* What a board tells people, and what its owner may ask of it (SPEC.md 15.8). */
#include "gs_fleet_board.h"

#define DAMAGE_SHOWN_MS (2u * GS_HERE_MS) /* The board has time to join its broker and report the damage. */

void gs_owner_hear(gs_fleet_t *fleet, const gs_frame_t *ask)
{
    if (ask->dst == fleet->id && ask->len > GS_NONCE_BYTES && ask->seq > fleet->ask_seq &&
        memcmp(ask->payload, fleet->port.nonce, GS_NONCE_BYTES) == 0) {
        fleet->ask_seq = ask->seq;
        fleet->asked_for |= ask->payload[GS_NONCE_BYTES] & (uint8_t)~GS_ASK_FORGET;
        if (ask->payload[GS_NONCE_BYTES] & GS_ASK_FORGET && ask->len >= GS_NONCE_BYTES + 3) {
            (void)gs_fleet_forget(
                fleet, gs_load_u16(ask->payload + GS_NONCE_BYTES + 1)); /* without an answer it is asked again */
        }
        gs_fleet_greet(fleet); /* who asks next needs the number */
    }
}

void gs_owner_tell_round(gs_fleet_t *fleet)
{
    uint8_t report[sizeof fleet->node.report];
    memcpy(report, fleet->node.report, sizeof report);
    gs_store_u32(report + 4 * GS_METRIC_TEST_LOSS, GS_CANONICAL_NAN);
    gs_store_u32(report + 4 * GS_METRIC_TEST_CORRECT, fleet->right);
    gs_store_u32(report + 4 * GS_METRIC_TEST_COUNT, fleet->asked);
    gs_notes_add(fleet, GS_NOTE_REPORT, report, fleet->node.report_bytes);
    gs_notes_tell(fleet, GS_NOTE_REPORT, report, fleet->node.report_bytes);
    fleet->percent = fleet->asked ? (int32_t)(100 * fleet->right / fleet->asked) : -1;
    if (fleet->port.on_round) {
        const float accuracy = fleet->asked ? (float)fleet->right / (float)fleet->asked : -1.0f;
        fleet->port.on_round(fleet->port.ctx, fleet->round, accuracy);
    }
}

void gs_owner_tell_weights(gs_fleet_t *fleet, const uint8_t *labels)
{
    const gs_model_t *model = &fleet->config->model;
    uint32_t summary[3 + 2 * GS_LAYERS_MAX] = {fleet->round, fleet->right, fleet->asked};
    memcpy(summary + 3, fleet->ranges, 2 * sizeof(float) * model->layers);
    gs_notes_tell(fleet, GS_NOTE_SUMMARY, summary, sizeof *summary * (3 + 2 * model->layers));
    gs_notes_tell(fleet, GS_NOTE_LABELS, labels, fleet->samples);
    gs_notes_tell(fleet, GS_NOTE_WEIGHTS, fleet->learned.weights, sizeof(float) * model->parameters);
    fleet->asked_for &= (uint8_t)~GS_ASK_WEIGHTS;
}

static void log_troubles(const gs_fleet_t *fleet, uint32_t before, uint32_t now)
{
    static const struct {
        uint32_t trouble;
        const char *text;
        const char *over;
    } texts[] = {
        {GS_TROUBLE_SENSOR, "the sensor has been silent for a minute, or full of gaps; check its wiring",
         "the sensor works again"},
        {GS_TROUBLE_TWIN, "another board has the same number, so sharing is paused; flash a unique identity",
         "this board's number is unique again"},
        {GS_TROUBLE_SAMPLES, "samples cannot be saved to flash; check the `samples` partition",
         "samples are saved to flash again"},
        {GS_TROUBLE_CHECKPOINTS, "checkpoints cannot be saved to flash; check the `checkpoints` partition",
         "checkpoints are saved to flash again"},
        {GS_TROUBLE_FULL,
         "new samples now replace the oldest of the largest class of a board; raise fleet.keep to hold more",
         "the store has room again"},
        {GS_TROUBLE_CROWDED,
         "more than 64 boards teach, so the samples of the highest numbers are dropped; forget a board",
         "there is room for another board's samples again"},
        {GS_TROUBLE_ONE_CLASS,
         "all samples are of one class, so answers have probability 0; teach another, or set unknown_below",
         "the samples are no longer of one class"},
        {GS_TROUBLE_AT_REST,
         "the machine seems to have been off while the board learned, so running it will raise an alarm; run it, and "
         "teach that as normal",
         "the samples are no longer those of a machine that is off"},
        {GS_TROUBLE_WAITING,
         "the machine seems to be off, so the board waits, and learns once it runs; if it does run, fix the sensor "
         "closer to the motor",
         "the board no longer waits for the machine to run"},
        {GS_TROUBLE_SATURATED,
         "the sensor saturates, so nothing is learned from it; widen its range, or fix it farther from the source",
         "the sensor no longer saturates"},
        {GS_TROUBLE_STUCK,
         "the sensor is stuck at one value, so nothing is learned from it; check its wiring and power",
         "the sensor is no longer stuck"},
        {GS_TROUBLE_MOVED,
         "the sensor has turned or fallen off, so nothing is learned from it; put it back, or let the board forget",
         "the sensor is in its place again"},
        {GS_TROUBLE_CIPHER, "AES-GCM is missing or fails, so nothing is shared; enable it in Mbed TLS",
         "AES-GCM works again"},
        {GS_TROUBLE_STRANGER,
         "a board of another fleet, or with another model or speech model, is ignored, and both keep their samples; "
         "if it is yours, flash both from one build",
         "the board of another fleet is gone"},
        {GS_TROUBLE_ACTIONS,
         "another board has different shared outputs, so some commands do not reach their pins; give all boards the "
         "same fleet.actions",
         "the boards' shared outputs no longer differ"},
        {GS_TROUBLE_UNMERGED,
         "three bursts could not merge the weights of all teachers, so classes may be missing; if the inbox was full, "
         "send less, or else bring the teachers into reach or put an updated board between them, and teach once more",
         "the weights of all teachers are merged again"},
        {GS_TROUBLE_NONSENSE,
         "a neighbour's messages are invalid and ignored; give all boards the same image, or lower train.lr if weights "
         "grow",
         "the neighbours' messages are valid again"},
        {GS_TROUBLE_RATE,
         "the audio does not arrive at 8000 samples per second, so answers and lessons are wrong; resample it",
         "the audio has the right sample rate again"},
        {GS_TROUBLE_CLIPPED, "the audio is clipped, which makes answers worse; lower the microphone's gain",
         "the audio is no longer clipped"},
        {GS_TROUBLE_DARK, "the picture is too dark, so the answer is unknown; uncover the lens, or add light",
         "the picture is bright enough again"},
        {GS_TROUBLE_NEW_LIGHT, "no lesson was taught in this light, so the answer is unknown; teach every class in it",
         "the light is no longer new"},
        {GS_TROUBLE_BLOCKED,
         "the view is blocked or unlike every lesson, so the answer is unknown; clear it, or teach what it shows",
         "the view is no longer blocked"},
    };
    const uint32_t explained = fleet->is_read_late ? now & GS_TROUBLE_SENSOR : 0;
    for (uint32_t i = 0; fleet->port.log && i < sizeof texts / sizeof *texts; ++i) {
        if ((now ^ before) & ~explained & texts[i].trouble) {
            fleet->port.log(fleet->port.ctx, now & texts[i].trouble ? texts[i].text : texts[i].over);
        }
    }
}

void gs_owner_show(gs_fleet_t *fleet)
{
    const uint32_t now_ms = gs_fleet_now(fleet);
    const uint32_t over = (now_ms - fleet->twin_ms > GS_GONE_MS ? GS_TROUBLE_TWIN : 0) |
                          (now_ms - fleet->stranger_ms > GS_GONE_MS ? GS_TROUBLE_STRANGER : 0) |
                          (now_ms - fleet->other_actions_ms > GS_GONE_MS ? GS_TROUBLE_ACTIONS : 0) |
                          (now_ms - fleet->damaged_ms > DAMAGE_SHOWN_MS ? GS_TROUBLE_DAMAGED : 0);
    const uint32_t before = fleet->shown.trouble;
    const uint32_t lessons = fleet->shown.lesson.count;
    gs_fleet_enter(fleet);
    fleet->trouble &= ~over;
    fleet->shown = gs_show_status(fleet);
    gs_fleet_leave(fleet);
    if (fleet->shown.trouble != before) {
        log_troubles(fleet, before, fleet->shown.trouble);
        gs_fleet_greet(fleet);
    }
    if (fleet->shown.lesson.count != lessons) {
        gs_lesson_tell(fleet);
    }
    gs_show_publish(fleet, gs_fleet_say_here(fleet));
    gs_signals_publish(fleet);
}

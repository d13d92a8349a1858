#include "gs_q8_lstm.h"

#include <string.h>

#include "gs_q8.h"
#include "gs_q8_sigmoid.h"

static int32_t to_int16(int32_t x)
{
    return gs_q8_clamp(x, INT16_MIN, INT16_MAX);
}

static int32_t dot(const int8_t *weights, const int8_t *x, uint32_t count, int32_t bias)
{
    int32_t sum = bias;
    for (uint32_t i = 0; i < count; ++i) {
        sum += weights[i] * x[i];
    }
    return sum;
}

static int32_t argument(const gs_q8_lstm_t *p, const gs_q8_gate_t *gate, uint32_t c, const int8_t *in,
                        const int8_t *hidden)
{
    const int32_t x = dot(gate->in_weights + c * p->inputs, in, p->inputs, gate->in_bias[c]);
    const int32_t h = dot(gate->hidden_weights + c * p->cells, hidden, p->cells, gate->hidden_bias[c]);
    return to_int16(to_int16(gs_q8_rescale(x, gate->in_multiplier, gate->in_shift)) +
                    to_int16(gs_q8_rescale(h, gate->hidden_multiplier, gate->hidden_shift)));
}

static int32_t gate_of(const gs_q8_lstm_t *p, const gs_q8_gate_t *gate, uint32_t c, const int8_t *in,
                       const int8_t *hidden)
{
    return gs_q8_logistic(p->sigmoid, 3 * argument(p, gate, c, in, hidden));
}

static void step(const gs_q8_lstm_t *p, const int8_t *in, const int8_t *hidden, int8_t *out, int16_t *cell)
{
    const int32_t half = p->tanh_shift > 0 ? 1 << (p->tanh_shift - 1) : 0;
    for (uint32_t c = 0; c < p->cells; ++c) {
        const int32_t forget = gate_of(p, &p->forget, c, in, hidden);
        const int32_t input = gate_of(p, &p->input, c, in, hidden);
        const int32_t candidate = gs_q8_tanh(p->sigmoid, 3 * argument(p, &p->candidate, c, in, hidden));
        const int32_t output = gate_of(p, &p->output, c, in, hidden);

        const int32_t kept = to_int16(gs_q8_rescale(forget * cell[c], p->keep_multiplier, p->keep_shift));
        const int32_t added = to_int16(gs_q8_rescale(input * candidate, p->add_multiplier, p->add_shift));
        cell[c] = (int16_t)gs_q8_clamp(to_int16(kept + added), -p->clip, p->clip);

        const int32_t bounded = gs_q8_tanh(p->sigmoid, (cell[c] * p->tanh_multiplier + half) >> p->tanh_shift);
        const int32_t value = gs_q8_rescale(bounded * output, p->out_multiplier, p->out_shift);
        out[c] = (int8_t)gs_q8_clamp(value + p->zero_point, -128, 127);
    }
}

void gs_q8_lstm(const gs_q8_lstm_t *p, const int8_t *in, int8_t *out, int8_t *hidden, int16_t *cell)
{
    for (uint32_t s = 0; s < p->sequences; ++s) {
        const int8_t *before = hidden;
        for (uint32_t t = 0; t < p->steps; ++t) {
            const uint32_t moment = s * p->sequence_stride + t * p->step_stride;
            int8_t *now = out + moment * p->cells;
            step(p, in + moment * p->inputs, before, now, cell);
            before = now;
        }
        memcpy(hidden, before, p->cells);
        hidden += p->cells;
        cell += p->cells;
    }
}

void gs_q8_vector_lstm(const gs_q8_vector_lstm_t *p, const int8_t *in, int8_t *out, int8_t *hidden, int16_t *cell,
                       void *scratch)
{
    for (uint32_t s = 0; s < p->sequences; ++s, hidden += p->cells, cell += p->cells) {
        for (uint32_t t = 0; t < p->steps; ++t) {
            const uint32_t moment = s * p->sequence_stride + t * p->step_stride;
            p->multiply(p->weights, p->numbers, in + moment * p->inputs, hidden, scratch);
            p->update(p->sigmoid, p->factors, scratch, cell, hidden, out + moment * p->cells);
        }
    }
}

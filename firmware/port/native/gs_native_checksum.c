/* The CRCs of a node's report, computed piece by piece while a merge has the new weights in the cache. Each weight is read
   once, because the CRC of all weights follows from those of the tensors. */
#include "gs_crc.h"
#include "gs_native_internal.h"

/* Polynomials are stored reflected, as in gs_crc.c: the highest bit is the coefficient of x^0. */
#define CRC_POLYNOMIAL 0xedb88320u
#define CRC_ONE 0x80000000u
#define CRC_PIECE 512u /* So many floats are worth a call of gs_crc32. */

/* Multiply modulo the CRC's polynomial. */
static uint32_t crc_multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (; a != 0; a <<= 1) {
        product ^= b & (0u - (a >> 31));
        b = b >> 1 ^ (CRC_POLYNOMIAL & (0u - (b & 1u)));
    }
    return product;
}

/* Return x^(32 floats). The CRC of A followed by B is that of A times this for the length of B, plus that of B. */
static uint32_t crc_shift(uint32_t floats)
{
    uint32_t power = CRC_ONE;
    for (uint32_t square = CRC_POLYNOMIAL; floats != 0; floats >>= 1) { /* x^32 equals the polynomial's lower terms. */
        power = floats & 1u ? crc_multiply(power, square) : power;
        square = crc_multiply(square, square);
    }
    return power;
}

void gs_native_list_tensors(gs_native_t *native)
{
    const gs_model_t *model = &native->node.config.model;
    for (const gs_layer_t *layer = model->layer; layer < model->layer + model->layers; ++layer) {
        if (gs_layer_learns(layer)) {
            gs_native_tensor_t *two = native->tensors + native->tensor_count;
            two[0] = (gs_native_tensor_t){layer->at + layer->weights, crc_shift(layer->weights)};
            two[1] = (gs_native_tensor_t){two[0].end + gs_layer_biases(layer), crc_shift(gs_layer_biases(layer))};
            native->tensor_count += 2;
        }
    }
}

void gs_native_add_to_checksums(gs_native_t *native, uint32_t ready)
{
    gs_native_checksum_t *state = &native->checksum;
    gs_lender_t *lender = &native->lender;
    for (; state->tensor < native->tensor_count; ++state->tensor) {
        const gs_native_tensor_t *tensor = &native->tensors[state->tensor];
        const uint32_t left = tensor->end - state->done;
        const uint32_t count = tensor->end <= ready ? left : (ready - state->done) / CRC_PIECE * CRC_PIECE;
        state->of_tensor = gs_crc32(state->of_tensor, native->node.w + state->done, count * sizeof(float));
        state->done += count;
        if (count < left) {
            return;
        }
        lender->tensor_crcs[state->tensor] = state->of_tensor;
        state->of_all = crc_multiply(state->of_all, tensor->shift) ^ state->of_tensor;
        state->of_tensor = 0;
    }
}

void gs_native_finish_crcs(gs_lender_t *lender)
{
    gs_native_t *native = lender->node.port.ctx;
    gs_native_add_to_checksums(native, lender->node.config.model.parameters);
    lender->weights_crc = native->checksum.of_all;
    native->checksum = (gs_native_checksum_t){0};
}

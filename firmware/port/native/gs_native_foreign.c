/* Nodes whose model the caller computes (SPEC.md 3.12).

   The core asks for a gradient or for outputs in the middle of a step, where it cannot stop. So the port foresees the usual
   requests between steps, and keeps the answer for the core's call. All others go to the caller at once, one by one. */
#include "exchange/gs_statistics.h"
#include "gs_native_internal.h"
#include "gs_rules_internal.h"

static gs_native_request_t request_of(const gs_node_t *node, uint32_t work, const uint16_t *rows, uint32_t count)
{
    return (gs_native_request_t){.work = work,
                                 .node = node->id,
                                 .round = node->round,
                                 .step = node->cursor,
                                 .steps = 1,
                                 .count = count,
                                 .rows = rows,
                                 .w = node->w,
                                 .optimizer = node->optimizer,
                                 .rate = node->state->rate.lr,
                                 .drops = work != GS_NATIVE_OUTPUTS};
}

/* Return the answer that is waiting for this call of the core, or else ask for one. */
static gs_native_request_t answer(gs_native_t *native, gs_native_request_t request, const gs_batch_t *batch)
{
    if (native->is_answered) {
        request = native->request;
        native->request.work = GS_NATIVE_NOTHING;
        native->is_answered = false;
    } else {
        native->batch = batch;
        native->foreign->compute(&request);
    }
    return request;
}

static float gradient(gs_node_t *node, const gs_batch_t *batch, bool drops)
{
    const gs_model_t *model = &node->config.model;
    gs_native_request_t asked = request_of(node, GS_NATIVE_GRADIENT, batch->rows, batch->count);
    asked.drops = drops;
    asked.has_targets = batch->soft != NULL;
    const gs_native_request_t done = answer(node->port.ctx, asked, batch);
    if (!done.result) {
        memset(node->gradient, 0, gs_model_trained(model) * sizeof(float));
        gs_nn_save_statistics(model, node->w, node->scratch);
        return 0.0f;
    }
    memcpy(node->gradient, done.result + model->followed, gs_model_trained(model) * sizeof(float));
    memset(node->scratch, 0, gs_statistics_count(model) * sizeof(float));
    gs_nn_load_statistics(model, node->gradient, node->scratch); /* They have no gradient. */
    gs_nn_save_statistics(model, done.result, node->scratch);
    return done.loss;
}

static void measure(gs_node_t *node, const float *w, const gs_batch_t *batch, float *loss, float sums[GS_SUMS])
{
    const gs_model_t *model = &node->config.model;
    if (batch->count == 0) {
        return;
    }
    gs_native_request_t asked = request_of(node, GS_NATIVE_OUTPUTS, batch->rows, batch->count);
    asked.w = (float *)(uintptr_t)w; /* It is only read. */
    float *z = (float *)(uintptr_t)answer(node->port.ctx, asked, batch).result;
    for (uint32_t s = 0; z && s < batch->count; ++s, z += model->classes) {
        gs_task_of(model)->evaluate(&(gs_outputs_t){model, batch, s, 1, z, 1}, loss, sums);
    }
}

const gs_foreign_t gs_native_computing = {gradient, measure};

float gs_native_loss_gradient(const gs_native_t *native, float *outputs)
{
    const gs_model_t *model = &native->node.config.model;
    const gs_batch_t *batch = native->batch;
    float loss = 0.0f;
    for (uint32_t s = 0; s < batch->count; ++s, outputs += model->classes) {
        gs_task_gradient(&(gs_outputs_t){model, batch, s, 1, outputs, 1}, 1.0f / (float)batch->count, &loss);
    }
    return loss / (float)batch->count;
}

#if GS_LANES > 1
static bool has_targets(const gs_node_t *node)
{
    return gs_rules_exist(&node->config) && (class_of(node, 0)->needs_targets || class_of(node, 1)->needs_targets);
}

static bool has_scored(const gs_node_t *node)
{
    return gs_rules_exist(&node->config) && (class_of(node, 0)->scored || class_of(node, 1)->scored);
}

static void foresee_training(gs_native_t *native)
{
    gs_node_t *node = &native->node;
    const uint32_t batch = node->config.batch;
    if (node->cursor >= node->local_steps || has_targets(node) || (node->samplewise && node->samplewise->gradient)) {
        return;
    }
    if (node->cursor == 0) {
        native->batches.len = 0;
        void *rows = gs_native_extend_or_die(&native->batches, (size_t)node->local_steps * batch * sizeof(uint16_t));
        gs_round_list_batches(node, rows);
    }
    const uint16_t *rows = (const uint16_t *)(const void *)native->batches.bytes + (size_t)node->cursor * batch;
    if (gs_round_only_descends(node) && !gs_config_is_frugal(&node->config) && !node->config.model.followed) {
        native->request = request_of(node, GS_NATIVE_DESCENT, rows, batch);
        native->request.steps = node->local_steps;
    } else {
        native->request = request_of(node, GS_NATIVE_GRADIENT, rows, batch);
    }
}

/* Fill in the request of the next step, if that is certain to begin with one. */
static void foresee(gs_native_t *native)
{
    const gs_node_t *node = &native->node;
    if (node->phase == GS_PHASE_TRAIN) {
        foresee_training(native);
    } else if (node->phase == GS_PHASE_VALIDATE && node->n_val) {
        native->request = request_of(node, GS_NATIVE_OUTPUTS, node->lists, node->n_val);
    } else if (node->phase == GS_PHASE_EVALUATE && node->cursor < node->config.test_count && !has_scored(node)) {
        native->request = request_of(node, GS_NATIVE_OUTPUTS, NULL, node->config.test_count);
    }
}

bool gs_native_look_ahead(gs_native_t *native)
{
    for (gs_native_request_t *request = &native->request;;) {
        if (request->work == GS_NATIVE_NOTHING) {
            foresee(native);
        }
        if (request->work != GS_NATIVE_NOTHING && !native->is_answered) {
            if (native->foreign->waits) {
                return true;
            }
            native->foreign->compute(request);
            native->is_answered = true;
        }
        if (request->work != GS_NATIVE_DESCENT) {
            return false;
        }
        request->work = GS_NATIVE_NOTHING;
        native->is_answered = false;
        gs_round_end_descent(&native->node, request->loss);
    }
}
#else
bool gs_native_look_ahead(gs_native_t *native)
{
    (void)native; /* gs_native_open refuses `foreign` in such a build. */
    return false;
}
#endif

size_t gs_native_requests(gs_native_t *const *nodes, size_t count, gs_native_request_t **requests)
{
    size_t found = 0;
    for (size_t i = 0; i < count; ++i) {
        if (nodes[i]->request.work != GS_NATIVE_NOTHING) {
            requests[found++] = &nodes[i]->request;
        }
    }
    return found;
}

void gs_native_resume(gs_native_t *native)
{
    gs_native_buffer_t bench = gs_native_borrow_bench();
    gs_native_use_bench(native, &bench);
    native->is_answered = true;
    gs_native_work_off(&native->node);
    gs_native_return_bench(&bench);
}

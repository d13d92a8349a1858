/* What an author's rules know of the model, and do in a local step (SPEC.md 14.1, 14.5). */
#include "../nn/gs_squash.h"
#include "gs_rules_internal.h"

/* --- layers ----------------------------------------------------------------------------------------------------- */

/* A layer by its number among those that are trained; NULL after a fault. */
static const gs_layer_t *trained_layer(gs_rules_node_t *view, uint32_t number, const char *where)
{
    const gs_model_t *model = &((const gs_node_t *)view->node)->config.model;
    for (uint32_t l = 0; l < model->layers; ++l) {
        if (gs_layer_learns(&model->layer[l]) && number-- == 0) {
            return &model->layer[l];
        }
    }
    gs_rules_fail(view, GS_RULES_FAULT_LAYER, where);
    return NULL;
}

uint32_t gs_rules_layer_start(gs_rules_node_t *view, uint32_t number, const char *where)
{
    const gs_layer_t *layer = trained_layer(view, number, where);
    return layer ? layer->at : 0;
}

uint32_t gs_rules_bias_start(gs_rules_node_t *view, uint32_t number, const char *where)
{
    const gs_layer_t *layer = trained_layer(view, number, where);
    return layer ? layer->at + layer->weights : 0;
}

uint32_t gs_rules_layer_end(gs_rules_node_t *view, uint32_t number, const char *where)
{
    const gs_layer_t *layer = trained_layer(view, number, where);
    return layer ? layer->at + gs_layer_parameters(layer) : 0;
}

uint32_t gs_rules_layer_outputs(gs_rules_node_t *view, uint32_t number, const char *where)
{
    const gs_layer_t *layer = trained_layer(view, number, where);
    return layer ? layer->outputs : 0;
}

uint32_t gs_rules_is_batch_norm(gs_rules_node_t *view, uint32_t number, const char *where)
{
    const gs_layer_t *layer = trained_layer(view, number, where);
    return layer && gs_layer_tracks(layer);
}

/* --- the loss --------------------------------------------------------------------------------------------------- */

/* What a batch brings along for classes that see its outputs. */
typedef struct {
    gs_soft_t soft;                        /* It comes first, so that rules_loss_gradient finds the rest from it. */
    const gs_rules_node_t *views[CLASSES]; /* whose arrays are filled; they may be the same */
    const float *given;                    /* the gradient by the logits; NULL: that of the task's loss */
} rules_loss_t;

/* The derivative of one output's loss. *output comes as the logit and becomes the output, except in classification, whose
   task has already made it a probability. */
static float rules_slope(const gs_model_t *model, float *output, float target)
{
    const float z = *output;
    if (model->task == GS_TASK_MULTI_LABEL) {
        *output = gs_sigmoid(z);
        return (1.0f - target) * *output - (target * model->constants[0]) * gs_sigmoid(-z);
    }
    const float error = z - target;
    return model->task == GS_TASK_CLASSIFICATION ? error : error + error;
}

/* As a task's `gradient`, but of the rules' targets. The losses stay those of the stored targets. */
static void rules_loss_gradient(const gs_outputs_t *out, float share, float *loss)
{
    const rules_loss_t *own = (const rules_loss_t *)(const void *)out->batch->soft;
    const size_t outputs = out->model->classes;
    const size_t first = out->first * outputs;
    const float terms = out->model->task == GS_TASK_CLASSIFICATION ? 1.0f : (float)outputs; /* of a sample's mean */
    for (size_t s = 0, at = first; s < out->count; ++s) {
        for (float *z = out->z + s; at < first + (s + 1) * outputs; z += out->stride, ++at) {
            if (own->given) {
                *z = own->given[at] * share;
                continue;
            }
            own->soft.outputs[at] = *z;
            for (uint32_t c = 0; c < CLASSES; ++c) {
                if (own->views[c]->logits) {
                    own->views[c]->logits[at] = *z;
                }
            }
        }
    }
    if (own->given) {
        return;
    }
    gs_task_of(out->model)->gradient(out, share, loss);
    for (size_t s = 0, at = first; s < out->count; ++s) {
        for (float *z = out->z + s; at < first + (s + 1) * outputs; z += out->stride, ++at) {
            float output = own->soft.outputs[at];
            const float slope = rules_slope(out->model, &output, own->soft.targets[at]);
            *z = slope * (share / terms);
            for (uint32_t c = 0; c < CLASSES; ++c) {
                if (own->views[c]->outputs) {
                    own->views[c]->outputs[at] = output;
                }
                if (own->views[c]->logit_gradient) {
                    own->views[c]->logit_gradient[at] = slope / terms;
                }
            }
        }
    }
}

/* Write a sample's target in the units that the loss sees, one for each output. */
static void rules_write_target(const gs_model_t *model, const gs_samples_t *samples, size_t row, float *target)
{
    const uint32_t outputs = model->classes;
    const uint8_t *stored = samples->labels + row * model->target_bytes;
    if (model->task == GS_TASK_AUTOENCODER) {
        gs_samples_read(samples, row * outputs, outputs, target);
        return;
    }
    for (uint32_t i = 0; i < outputs; ++i) {
        if (model->task == GS_TASK_REGRESSION) {
            target[i] = (gs_load_f32(stored + 4 * i) - model->constants[1 + i]) / model->constants[1 + outputs + i];
        } else {
            target[i] = (model->task == GS_TASK_MULTI_LABEL ? stored[i] != 0 : *stored == i) ? 1.0f : 0.0f;
        }
    }
}

void gs_rules_write_targets(gs_rules_node_t *view)
{
    const gs_model_t *model = &((const gs_node_t *)view->node)->config.model;
    const gs_batch_t *batch = view->samples_of_step;
    for (uint32_t s = 0; s < batch->count; ++s) {
        rules_write_target(model, batch->samples, gs_batch_row(batch, s), view->targets + s * model->classes);
    }
    view->loss_gradient = rules_loss_gradient;
}

/* --- a step ----------------------------------------------------------------------------------------------------- */

/* The greatest magnitude in the gradient and, unless they are left out, in the weights, as bits. */
static uint32_t step_magnitude(const gs_node_t *node, bool omits_weights)
{
    const uint32_t parameters = node->config.model.parameters;
    if (GS_LANES > 1 && omits_weights) {
        return greatest_magnitude(node->gradient, node->gradient, parameters);
    }
    return greatest_magnitude(node->w, node->gradient, parameters);
}

/* Show a step to a class: place the arrays of the batch behind its scratch memory, and write the targets. */
static void begin_step(gs_rules_node_t *view, const gs_node_t *node, uint32_t number, const gs_batch_t *batch)
{
    const gs_rules_class_t *rules = class_of(node, number);
    *view = seen(node, number);
    view->samples_of_step = batch;
    if (!rules->needs_targets) {
        return;
    }
    uint8_t *end = (uint8_t *)view->scratch + node->config.rules.scratch[number];
    view->outputs = (float *)(void *)(end - targets_bytes(node, number));
    view->targets = view->outputs + view->batch_outputs;
    view->logits = rules->needs_logits ? view->targets + view->batch_outputs : NULL;
    view->logit_gradient = rules->needs_logit_gradient ? (float *)(void *)end - view->batch_outputs : NULL;
    rules->write_targets(view);
}

/* Write the gradient of the step's batch and fill the arrays of both views, whose targets are equal; returns the loss. */
static float write_gradient(const gs_rules_node_t *one, const gs_rules_node_t *other, const float *given, bool is_first)
{
    const gs_rules_node_t *owner = one->targets ? one : other;
    const rules_loss_t loss = {{owner->targets, owner->outputs, owner->loss_gradient}, {one, other}, given};
    gs_batch_t batch = *(const gs_batch_t *)one->samples_of_step;
    batch.soft = owner->targets ? &loss.soft : NULL;
    return is_first ? gs_node_first_gradient(one->node, &batch) : gs_node_gradient(one->node, &batch);
}

static void call_see_gradient(gs_rules_node_t *view, uint32_t number)
{
    const gs_node_t *node = view->node;
    const gs_rules_class_t *rules = class_of(node, number);
    /* Training that diverges is no fault of the rules, and what overflows in them is found with it (SPEC.md 4.3). */
    const bool defers_weights = GS_LANES > 1 && rules->only_reads_weights; /* They matter only if a NaN appears. */
    const bool was_finite = rules->see_gradient_writes_at && step_magnitude(node, defers_weights) < INFINITY_BITS;
    rules->see_gradient(view);
    if (was_finite && step_magnitude(node, defers_weights) > INFINITY_BITS &&
        (!defers_weights || greatest_magnitude(node->w, node->w, view->parameters) < INFINITY_BITS)) {
        gs_rules_fail(view, GS_RULES_FAULT_GRADIENT, rules->see_gradient_writes_at);
    }
    keep(node, number, view);
}

/* Write the gradient that the policy gets: that of its targets, as the schedule leaves it. Returns the loss. */
static float write_policy_gradient(const gs_rules_node_t *policy, bool is_first)
{
    if (!class_of(policy->node, 1)->see_gradient) {
        return write_gradient(policy, policy, NULL, is_first);
    }
    gs_rules_node_t schedule;
    begin_step(&schedule, policy->node, 1, policy->samples_of_step);
    if (schedule.targets && policy->targets) {
        memcpy(schedule.targets, policy->targets, policy->batch_outputs * sizeof(float));
    }
    const float loss = write_gradient(&schedule, policy, NULL, is_first);
    call_see_gradient(&schedule, 1);
    return loss;
}

float gs_rules_gradient(gs_node_t *node, const gs_batch_t *batch)
{
    if (!class_of(node, 0)->see_gradient && !class_of(node, 1)->see_gradient) {
        return gs_node_first_gradient(node, batch);
    }
    gs_rules_node_t policy;
    begin_step(&policy, node, 0, batch);
    const float loss = write_policy_gradient(&policy, true);
    if (class_of(node, 0)->see_gradient) {
        call_see_gradient(&policy, 0);
    }
    return loss;
}

void gs_rules_compute(gs_rules_node_t *view, const char *where)
{
    if (!gs_rules_take(view, view->parameters, where)) {
        return;
    }
    if (is_schedule(view)) { /* So the policy's call leads to this function only once more. */
        (void)write_gradient(view, view, NULL, false);
    } else {
        (void)write_policy_gradient(view, false);
    }
}

void gs_rules_backward(gs_rules_node_t *view, const char *where)
{
    if (gs_rules_take(view, view->parameters, where)) {
        (void)write_gradient(view, view, view->logit_gradient, false);
    }
}

float gs_rules_validate(gs_rules_node_t *view, const char *where)
{
    gs_node_t *node = view->node;
    float loss = 0.0f;
    float sums[GS_SUMS] = {0};
    if (gs_rules_take(view, view->parameters, where)) {
        gs_node_validate_all(node, &loss, sums);
        view->validated_success = node->n_val ? gs_node_success(node, loss, sums) : 1.0f;
        forget_part(node); /* the activations have taken its place */
    }
    return loss;
}

/* What an author's rules know of the model, and do in a local step (SPEC.md 14.1, 14.5). */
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

uint32_t gs_rules_is_batch_norm(gs_rules_node_t *view, uint32_t number, const char *where)
{
    const gs_layer_t *layer = trained_layer(view, number, where);
    return layer && gs_layer_tracks(layer);
}

/* --- a step ----------------------------------------------------------------------------------------------------- */

/* The greatest magnitude among the weights and the gradient, as bits. */
static uint32_t step_magnitude(const gs_node_t *node)
{
    return greatest_magnitude(node->w, node->gradient, node->config.model.parameters);
}

/* Place `outputs` and `targets` behind the class's scratch memory, and make the targets one-hot. */
static gs_soft_t begin_targets(gs_rules_node_t *view, const gs_batch_t *batch)
{
    const gs_node_t *node = view->node;
    const uint32_t classes = node->config.model.classes;
    view->outputs =
        (float *)(void *)((uint8_t *)view->scratch + node->config.rules.scratch[0] - targets_bytes(node, 0));
    view->targets = view->outputs + view->batch_outputs;
    memset(view->targets, 0, view->batch_outputs * sizeof(float));
    for (uint32_t s = 0; s < batch->count; ++s) {
        view->targets[s * classes + batch->samples->labels[gs_batch_row(batch, s)]] = 1.0f;
    }
    return (gs_soft_t){.targets = view->targets, .outputs = view->outputs};
}

float gs_rules_gradient(gs_node_t *node, const gs_batch_t *labelled)
{
    const gs_rules_class_t *rules = class_of(node, 0);
    if (!rules->see_gradient) {
        return gs_node_first_gradient(node, labelled);
    }
    gs_rules_node_t view = seen(node, 0);
    gs_batch_t batch = *labelled;
    gs_soft_t soft;
    if (rules->needs_targets) {
        soft = begin_targets(&view, labelled);
        batch.soft = &soft;
    }
    view.samples_of_step = &batch;
    const float loss = gs_node_first_gradient(node, &batch);
    /* Training that diverges is no fault of the rules, and what overflows in them is found with it (SPEC.md 4.3). */
    const bool was_finite = rules->see_gradient_writes_at && step_magnitude(node) < INFINITY_BITS;
    rules->see_gradient(&view);
    if (was_finite && step_magnitude(node) > INFINITY_BITS) {
        gs_rules_fail(&view, GS_RULES_FAULT_GRADIENT, rules->see_gradient_writes_at);
    }
    keep(node, 0, &view);
    return loss;
}

void gs_rules_compute(gs_rules_node_t *view, const char *where)
{
    if (gs_rules_take(view, view->parameters, where)) {
        (void)gs_node_gradient(view->node, view->samples_of_step);
    }
}

float gs_rules_validate(gs_rules_node_t *view, const char *where)
{
    gs_node_t *node = view->node;
    float loss = 0.0f;
    uint32_t correct;
    if (gs_rules_take(view, view->parameters, where)) {
        gs_node_validate(node, &loss, &correct);
        forget_part(node); /* the activations have taken its place */
    }
    return loss;
}

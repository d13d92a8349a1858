#include "gs_lr.h"

#include <string.h>

#include "gs_rules.h"

extern const gs_rules_class_t gs_rates;

void gs_lr_init(gs_lr_t *rate, const gs_config_t *config)
{
    memset(rate, 0, sizeof *rate);
    rate->lr = config->lr;
}

/* Show the rules what they read of a node. */
static gs_rules_node_t seen(gs_lr_t *rate, const gs_config_t *config, uint32_t round)
{
    return (gs_rules_node_t){.round = round,
                             .rounds = gs_config_schedule_rounds(config),
                             .rate = rate->lr,
                             .first_rate = config->lr,
                             .options = config->rates,
                             .kept = rate->kept};
}

void gs_lr_begin_round(gs_lr_t *rate, const gs_config_t *config, uint32_t round)
{
    gs_rules_node_t node = seen(rate, config, round);
    gs_rates.begin_round(&node);
    rate->lr = node.rate;
}

void gs_lr_see_loss(gs_lr_t *rate, const gs_config_t *config, float loss)
{
    gs_rules_node_t node = seen(rate, config, 0);
    gs_rates.see_loss(&node, loss);
    rate->lr = node.rate;
}

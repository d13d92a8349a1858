/* Call the `merge` of generated rules with arrays of exactly their planned sizes: tests/rules/array_checks.py.
   It reads calls until its input ends, and writes a line for each. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench.h"

static const float *messages;

void gs_rules_fail(gs_rules_node_t *node, uint32_t fault, const char *where)
{
    if (!node->failed_at) {
        node->fault = fault;
        node->failed_at = where;
    }
    node->steps = 0;
}

float gs_rules_field(gs_rules_node_t *node, uint32_t message, const char *where)
{
    if (message >= node->messages) {
        gs_rules_fail(node, GS_RULES_FAULT_MESSAGE, where);
    }
    return node->failed_at ? 0.0f : (float)message + 0.5f;
}

/* Message m lacks coordinate m. */
float gs_rules_read(gs_rules_node_t *node, uint32_t message, float *out, uint32_t len, const char *where)
{
    const float field = gs_rules_field(node, message, where);
    if (len < node->parameters || node->steps < node->parameters) {
        gs_rules_fail(node, len < node->parameters ? GS_RULES_FAULT_SHORT : GS_RULES_FAULT_STEPS, where);
    }
    for (uint32_t i = 0; !node->failed_at && i < node->parameters; ++i, --node->steps) {
        out[i] = i == message ? out[i] : messages[message * node->parameters + i];
    }
    return field;
}

static void *take(size_t bytes)
{
    void *data = malloc(bytes);
    if (fread(data, 1, bytes, stdin) != bytes) {
        exit(2);
    }
    return data;
}

static void say(const void *data, size_t bytes)
{
    for (const uint8_t *byte = data; bytes--; ++byte) {
        printf("%02x", *byte);
    }
}

int main(void)
{
    struct {
        uint32_t program, parameters, peers, messages, round, option, kept_bytes, scratch_bytes;
    } call;
    while (fread(&call, sizeof call, 1, stdin) == 1) {
        const gs_rules_class_t *own = &programs[call.program]->policy;
        const size_t bytes = call.parameters * sizeof(float);
        float *w = take(bytes), *start = take(bytes), *waiting = take(call.messages * bytes);
        void *kept = take(call.kept_bytes), *scratch = take(call.scratch_bytes);
        gs_rules_node_t node = {.parameters = call.parameters,
                                .peers = call.peers,
                                .peers_max = call.peers,
                                .places = call.peers,
                                .messages = call.messages,
                                .messages_max = call.messages,
                                .round = call.round,
                                .options = &call.option,
                                .kept = kept,
                                .scratch = scratch,
                                .w = w,
                                .start = start,
                                .steps = UINT32_MAX};
        if (own->kept_bytes(&node) != call.kept_bytes || own->scratch_bytes(&node) != call.scratch_bytes) {
            fputs("The C and the plan differ in the size of the memory.\n", stderr);
            exit(3);
        }
        messages = waiting;
        own->merge(&node);
        printf("%u %s %u ", node.fault, node.failed_at ? node.failed_at : "-", node.steps);
        say(w, bytes);
        say(kept, call.kept_bytes);
        puts("");
        fflush(stdout);
        free(w), free(start), free(waiting), free(kept), free(scratch);
    }
    return 0;
}

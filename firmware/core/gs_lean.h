/* A node that shares its memory with an application: it computes the same bits with less RAM and more code, which a program
   that only calls gs_node_init does not link.

   It never holds the whole gradient: weights move as soon as their part of it is known. That takes a perceptron, plain SGD,
   dpsgd without a robust merge, and a processor without vectors; any other node keeps its gradient. */
#ifndef GS_LEAN_H
#define GS_LEAN_H

#include "gs_node.h"

/* As gs_node_arena_bytes and gs_node_init. Checkpoints are those of any node. */
size_t gs_lean_arena_bytes(const gs_config_t *config);
gs_err_t gs_lean_init(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES], const gs_port_t *port,
                      const uint8_t *image, size_t image_len, void *arena, size_t arena_len);

#endif

/* A Gossamer node as an ESP-IDF component: what it is stands in flash and NVS (docs/hardware/esp-idf.md). */
#ifndef GOSSAMER_NODE_H
#define GOSSAMER_NODE_H

#ifdef __cplusplus
extern "C" {
#endif

/* Run the node in a task of its own; returns at once. What cannot run says why on the console, again and again. */
void gossamer_node_start(void);

#ifdef __cplusplus
}
#endif

#endif

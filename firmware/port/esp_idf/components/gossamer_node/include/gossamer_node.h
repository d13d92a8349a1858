/* A Gossamer node as an ESP-IDF component: what it is stands in flash and NVS (docs/hardware/esp-idf.md). */
#ifndef GOSSAMER_NODE_H
#define GOSSAMER_NODE_H

#ifdef __cplusplus
extern "C" {
#endif

/* Give the run's log a line, which is sent once, ahead of the node's HELLO. Call it before gossamer_node_start. The text
   must last and have at most 250 characters, none of them a quotation mark or a backslash. NULL sends nothing. */
void gossamer_node_report(const char *text);

/* Run the node in a task of its own; returns at once. What cannot run says why on the console, again and again. */
void gossamer_node_start(void);

#ifdef __cplusplus
}
#endif

#endif

// The board is a Gossamer node: flash and NVS say which one (docs/hardware/esp-idf.md). partitions.csv belongs to it.
#include <gossamer_node.h>

void setup() { gossamer_node_start(); }

void loop() { delay(1000); }

"""Run groups of layers a few rows at a time, so that the tensors between them are never stored whole.

The exporter chooses the groups of layers and the heights of strips that take the fewest estimated cycles. Depthwise
layers also run in place when that makes the arena smaller.

A group can contain convolutions, depthwise layers, max pools, average pools without padded rows, elementwise operators,
`SOFTMAX` and concatenations of channels.

With `--cores 2`, layers that run row by row or in place use one core, and they run in place only if the limit requires
it. With `--stream`, layers that read the state run whole. `--layers` needs every tensor, so unlike `--check` it checks
a program with whole layers.

The batch size must be 1. The arena is usually close to the limit, because spare memory goes to larger strips, which are
faster. A strip takes about 100 bytes of stack. With `--psram`, the exporter weighs the cycles that strips add against
the traffic in PSRAM, so the second arena can stay empty.
"""

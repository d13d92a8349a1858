"""Read an application or a sketch without the chip's SDK, and find the stacks, data and pins that a board lacks."""

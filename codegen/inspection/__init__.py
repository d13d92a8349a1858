"""Run a compiled program on this machine, compare it with TensorFlow Lite Micro, and draw its memory."""

"""Run PyTorch modules that nodes cannot compute, for the simulator's engine `torch` (docs/experiments/pytorch.md).

The firmware core still draws the batches, shares and merges. It holds each node's tensors as one vector, and asks this
package for gradients and outputs. `placing`, `loading` and `obstacles` can be imported without PyTorch.
"""

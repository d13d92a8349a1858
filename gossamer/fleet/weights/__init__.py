"""Load a fleet's starting weights, and adapt them to its boards (docs/fleets/fleet-tuning.md).

Start at `starting`, which reads the file that `model.weights` names. The code calls these weights *given*.
"""

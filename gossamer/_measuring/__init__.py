"""Compute extra metrics from all nodes' weights at each evaluation (docs/experiments/studies.md)."""

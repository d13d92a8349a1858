"""Compute what nodes do not report: extra metrics from their weights, and the references of a run.

`place` adds the metrics of `built_in` and of users' `callbacks` to the rows of any place. `references` trains the
baselines: each node alone, and all samples in one place.

A simulation beside the nodes supplies the weights. Asking a node for them would need a new message, and would take
seconds per node on a serial line.
"""

"""Implement `gossamer fit`: search for the best int8 model within a chip's limits (docs/models/fit.md).

In the output folder, candidates.jsonl has each candidate's `number`, `parent`, sizes, scores and the hash of its
weights. fit.json has the `classes` in the order of the outputs, the limits and the finalists; its `finished` is false
until all files are written.
"""

"""Implement `gossamer fit`: search for the best int8 model within a chip's limits (docs/models/fit.md)."""

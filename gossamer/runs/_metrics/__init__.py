"""Compute from the nodes' weights what they do not report: extra metrics and references."""

"""Run a fleet on its traces, and report how it did."""

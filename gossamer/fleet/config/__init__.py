"""Read and check a fleet file (docs/fleets/fleets.md).

Start at `load_fleet` in `fleet`, which returns a `Fleet`. `config` defines the options and translates them into a
node's settings. Most other modules define one table of the file, or check one kind of fleet.

A fleet with a numeric target (SPEC.md 16.18) is treated as a classifier almost everywhere: its traces have only class
0, and boards derive the ranges. What differs is in `quantity`, `traces.targets`, `image.regression` and
`scoring.errors`.
"""

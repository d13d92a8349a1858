"""Run a fleet on its traces, and report how it did (`gossamer fleet try`).

Start at `trial`, which runs the boards. `request` describes what to run, `setup` prepares it, `scene` has the traces
and their checks, and `network` the radio. `judging` applies thresholds to the result, and `study` runs many trials.
`on_emulator` runs a fleet on emulated processors, and `what_if` replays journals with other settings.
"""

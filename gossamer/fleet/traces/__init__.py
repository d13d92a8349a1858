"""Read recordings as traces, which the sensors of simulated boards play (docs/fleets/traces.md).

Start at `trace`. `folders` finds the recordings, and `reading` reads one of them with the help of `formats`,
`columns`, `cells`, `times` and `counts`. `rates` resamples it. `lessons` makes the boards' traces from recordings that
are sorted by class, and `by_row` from tables with one sample per row. `media` finds and reads `sounds` and
`pictures`. `board` holds one board's trace, and `rows` keeps long ones in temporary files.

`importing` is the command `gossamer fleet traces`, and `synthetic` makes voices for fleets without recordings.
"""

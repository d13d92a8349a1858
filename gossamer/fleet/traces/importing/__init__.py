"""Turn recordings into one trace per board (`gossamer fleet traces`; docs/fleets/traces.md).

Start at `command`, which runs the steps in order: `finding` the files, `cutting` them into examples of one class,
`dealing` those to the boards, and `writing` the traces. `output` replaces the folder only if nothing in it is lost.

Without a fleet file, sound gets 8 kHz, and pictures 96 x 96 pixels. The first matching pattern of `--class` wins, and a
typed class is also found by its wordings, as in `lights_on/1.wav`. Exact duplicates are dropped. Clips are padded with
faint noise, so that no window contains two. Boards report a pause of over a minute as a silent sensor, which does not
affect the score.
"""

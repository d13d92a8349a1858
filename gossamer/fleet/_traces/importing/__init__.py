"""Turn recordings into one trace per board (`gossamer fleet traces`; docs/fleets/traces.md).

Start at `command`, which runs the steps in order: `finding` the files, `cutting` them into examples of one class,
`dealing` those to the boards, and `writing` the traces. `output` replaces the folder only if nothing in it is lost.
"""

"""Make fleet projects from a user's tables, recordings or runs (`gossamer new`).

`tables`, `signals` and `from_run` each handle one kind of input. The modules beside them fit a project to its boards
and preview how well it learns. `gossamer.cli.new` drives the steps, and `gossamer.starters` copies the starter.
"""

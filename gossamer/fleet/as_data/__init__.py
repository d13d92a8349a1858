"""Turn a fleet's recordings into the data of an experiment (docs/fleets/fleet-tuning.md).

Start at `source`, which implements the protocol `DataSource` for an experiment whose `data.file` is a fleet file.
`tables` translates the settings, `dataset` makes the samples, and `planning` gives the run the plan of a burst.
In the other direction, `best_settings` writes a study's best cases as tables of a fleet file.
"""

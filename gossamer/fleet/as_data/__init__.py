"""Turn a fleet's recordings into the data of an experiment (docs/fleets/fleet-tuning.md).

Start at `source`, which implements the protocol `DataSource` for an experiment whose `data.file` is a fleet file.
`tables` translates the settings, `dataset` makes the samples, and `planning` gives the run the plan of a burst.
In the other direction, `best_settings` writes a study's best cases as tables of a fleet file.

The plan includes adaptive training, and an option that the experiment states takes precedence over it.
`data.validation` defaults to `fleet.held_out`. The traces are split where `fleet try` begins to score. Overlapping
windows cannot be split at random, so `data.test_fraction` and `data.score_on = "validation"` are refused. With starting
weights, nodes get only the rows that those were not learned from; if there are none, they learn the old ones again, and
the run warns.

The run can differ from the fleet, because its nodes neither rehearse each other's classes nor skip rounds. The node of
a lone teacher also shares in every round, whereas its board shares only the result.
"""

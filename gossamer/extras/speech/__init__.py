"""Train a speech model for the front end `words` (`gossamer models speech`; docs/fleets/speech-model.md).

The stages, in order: `corpora` lists recordings, `spectra` stores them, `aligning` finds their words, `cuts` lists
phrases, `examples` and `rooms` draw batches, `training` fits the `network`, `exporting` makes it int8, and
`validation` sets its limit. `encoder` then fits the text encoder of typed commands. `run` joins them.

`shipped` makes the files with which commands for english_2 are typed, with the help of `spelling` and `voices`.
"""

"""A fleet's recordings as the data of an experiment."""

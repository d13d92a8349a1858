"""Open a place by its name, and drive an experiment there: what the command line and programs share."""

"""Judge a run, a study or a fleet against thresholds, for the command line and for programs alike."""

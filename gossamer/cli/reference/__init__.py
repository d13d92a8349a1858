"""Generate docs/reference from the code: `python -m gossamer.cli.reference`, which `make format` runs."""

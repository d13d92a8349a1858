"""Do the work of `gossamer codegen` and `gossamer.export`: compile, write, report, check."""

"""Read and write the files that hold models; every reader yields a `Graph`."""

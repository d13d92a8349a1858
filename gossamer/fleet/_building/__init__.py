"""Turn a fleet file into an image and sources: `fleet build`."""

"""Model, score and review boards on the PC: `fleet try`."""

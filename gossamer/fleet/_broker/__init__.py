"""Talk to running boards: `fleet watch`, `announce`, `answer` and `forget`."""

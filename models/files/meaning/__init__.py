"""Decide what people's files mean, for `new`, fleets' traces and experiments. Values decide, and names break ties."""

"""Compile models, forests and experiments to C. docs/contributing/extending.md follows a model through the stages."""

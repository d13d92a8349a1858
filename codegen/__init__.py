"""Compile models, forests and experiments to C. docs/contributing/extending.md follows a model through the stages."""

from gossamer import older_names as _older_names

if __name__ == "codegen":  # imported by its older name
    _older_names.stand_in(__name__)
else:
    _older_names.keep_moved(__name__)

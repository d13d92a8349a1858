"""Turn a typed command into the direction in which a speech model's features point when somebody says it.

`reading` splits a wording into spoken words, `pronouncing` finds their phonemes with the model in `letters`, and
`encoding` turns the phonemes into a prototype. `gossamer.extras.speech` trains both models.

ESPHome loads this package by its path, so it uses only the standard library and relative imports. Its arithmetic is in
integers, and extras/browser/runtime/typed.js gives the same results.
"""

from .encoding import SUFFIX, TextEncoder, beside, built_in, built_in_for
from .errors import EncoderError, TypedError, WordingError
from .pronouncing import PHONEMES, Word, pronounce

__all__ = [
    "PHONEMES",
    "SUFFIX",
    "EncoderError",
    "TextEncoder",
    "TypedError",
    "Word",
    "WordingError",
    "beside",
    "built_in",
    "built_in_for",
    "pronounce",
]

"""Write a model as an ESP-IDF component or an Arduino library, with an example that runs it.

The example runs the first sample of `--data` or `--quantize`, or else random numbers, and checks the CRC-32 of the
outputs. For a run, it scales a test sample and prints the name of its class.

The export warns of a neighbouring package with the same name. To find such a clash in static libraries, the linker
needs GCC or Clang with an ELF target, such as ESP-IDF or Linux, and no link-time optimization. Two exports with
`--weights-file` and the same fingerprint count as one model.
"""

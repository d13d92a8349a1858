"""Write a graph as a .tflite file, for the script of the starter `camera`."""

from gossamer.codegen.formats.write import write

__all__ = ["write"]

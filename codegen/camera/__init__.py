"""Write the C between a camera and a model: from frames to its input, and from its output to boxes."""

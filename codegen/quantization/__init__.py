"""Turn float32 models into int8 graphs by post-training quantization."""

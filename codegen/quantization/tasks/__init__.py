"""Judge a quantized model by what it is for: its decisions, its error against labels, or its boxes."""

"""Take models over from Keras and PyTorch. Importing these modules imports neither framework."""

"""What a run recorded, and the warnings that follow from it."""

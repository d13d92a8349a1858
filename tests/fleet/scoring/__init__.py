"""The scores of boards against the truth of their traces."""

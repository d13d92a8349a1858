"""Score the answers of boards against the truth of their traces."""

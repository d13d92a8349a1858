"""Find a fleet's starting weights, and adapt them to its boards."""

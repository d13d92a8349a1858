"""What boards and the PC say to each other."""

"""Write what goes onto boards: partitions, or an Arduino library."""

"""Carry out `faults.attack`: `attacker` calls it, and the other modules replace the messages of each engine."""

"""Run a class that cannot be translated, a *draft*, as ordinary Python in the simulator."""

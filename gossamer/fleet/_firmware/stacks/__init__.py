"""Find the functions of an application whose local variables cannot fit their task's stack on the chip."""

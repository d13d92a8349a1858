"""What `gossamer fleet build` writes for boards, and what it warns of."""

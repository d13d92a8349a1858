"""`gossamer fleet try`, its page and its verdicts."""

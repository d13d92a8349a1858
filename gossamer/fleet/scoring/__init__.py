"""Score the answers of boards against the truth in their traces.

Start at `judge_boards` in `scoring`. `score` covers classes, `events` detections and false alarms, `errors` numeric
targets, and `machines` anomalies. The modules named `lesson_*` measure what lessons changed. `score_table` and
`error_table` format the results.
"""

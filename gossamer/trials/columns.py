"""Define the columns of a study's tables, for the legends of its page and summary, and for the reference."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from gossamer.results.guarantee import GUARANTEE_HEADING

WHERE_DEFINED: Final = "the report defines the columns"

_PLACEHOLDERS: Final = {
    "METRIC": r"(local[_ ])?(accuracy|f1|rmse)",
    "TARGET": r".+",
    "CASE": r".+",
    "OPTION": r"\w+(\.\w+)+",
}


class Column(NamedTuple):
    """One quantity, with its names in CSV files and its headings in the tables that people read."""

    fields: tuple[str, ...]
    headings: tuple[str, ...]
    meaning: str

    def has_name(self, name: str) -> bool:
        """Tell whether a field or heading is one of this column's, apart from a trailing unit of percent."""
        patterns = (re.escape(own) for own in (*self.fields, *self.headings))
        filled = (re.sub("|".join(_PLACEHOLDERS), lambda word: _PLACEHOLDERS[word[0]], own) for own in patterns)
        return any(re.fullmatch(f"{pattern}(,? %)?", name, re.IGNORECASE) for pattern in filled)


_SHARED: Final = (
    Column(("case",), ("case",), "One of the configurations that the study compares."),
    Column(("situation",), (), "The name of the grid point, if the study file has `[[situation]]` tables."),
    Column(("OPTION",), (), "The value of an option of the grid."),
    Column(("seed",), ("seed",), "The random seed of the run."),
    Column(("digest",), (), "A hash of the run's inputs, under which its result is cached."),
    Column(
        (),
        ("p",),
        "The p-value of the difference from the best case, paired by seed and adjusted for multiple comparisons. "
        "It needs at least two seeds.",
    ),
)

# The first match counts, and METRIC also matches a local score, so that comes first.
EXPERIMENT_COLUMNS: Final = (
    *_SHARED,
    Column(
        ("local_METRIC",),
        ("local METRIC",),
        "The score of each node on its own test samples after the last round, averaged over the honest nodes.",
    ),
    Column(
        ("METRIC",),
        ("METRIC",),
        "The score on the common test samples after the last round, averaged over the honest nodes.",
    ),
    Column((), ("gap to the best",), "How much worse the score is than that of the best case, with the same seeds."),
    Column(("METRIC_worst",), ("worst node",), "The final score of the worst honest node."),
    Column(("METRIC_best",), (), "The final score of the best honest node."),
    Column(("METRIC_std",), ("SD over nodes",), "The standard deviation of the honest nodes' final scores."),
    Column(
        ("fairness",),
        ("fairness",),
        "Jain's index of the N honest nodes' final scores: the square of their sum, divided by N times the sum of "
        "their squares. It is 1 if all scores are equal, and 1/N if only one is above zero.",
    ),
    Column(
        ("bytes_node",),
        ("MB sent per node", "sent per node", "MB/node"),
        "The bytes that a node has sent in the whole run, averaged over all nodes.",
    ),
    Column((), ("kB per node and round",), "The bytes that a node sends in a round, averaged over nodes and rounds."),
    Column(("bytes_all",), (), "The bytes that all nodes together have sent."),
    Column(("frames_lost",), (), "The number of sent frames that a link lost, or whose receiver was absent."),
    Column(
        ("rounds_to_target",),
        ("rounds to TARGET",),
        "The rounds until the nodes' mean score first reached the target. Runs that never reached it are left out.",
    ),
    Column(
        ("bytes_to_target",),
        ("MB per node until then", "kB per node until then"),
        "The bytes that a node had sent when the target was reached, averaged over all nodes.",
    ),
    Column((), ("seeds that reached it", "met by"), "How many of the seeds reached the target."),
    Column(
        ("modelled_seconds",),
        ("modelled seconds", "modelled s"),
        "How long the whole run would take on boards, according to the timing model.",
    ),
    Column(("joules",), (), "The modelled energy of all nodes together, for the whole run."),
    Column((), ("J per node", "modelled J per node"), "The modelled energy of the whole run, per node."),
    Column(
        ("modelled_seconds_to_target",),
        ("modelled seconds to TARGET", "modelled s to TARGET", "modelled seconds until then"),
        "The modelled time until the target was reached.",
    ),
    Column(("joules_to_target",), (), "The modelled energy of all nodes together, until the target was reached."),
    Column(
        (),
        ("J per node until then", "modelled J per node until then"),
        "The modelled energy until the target was reached, per node.",
    ),
    Column(
        ("epsilon", "delta"),
        (GUARANTEE_HEADING,),
        "The guarantee of differential privacy: the largest epsilon that any node has spent, and the delta at which "
        "it holds. Of several seeds, the weakest guarantee is shown.",
    ),
    Column(
        ("train_loss", "val_loss", "test_loss"),
        (),
        "The loss on a node's training batches, its validation samples or the common test samples in the last round, "
        "averaged over the honest nodes. The table has it if it ranks the study.",
    ),
    Column(("setting",), (), "The options that validation chose from the case's own grid."),
    Column((), ("settings",), "The options in which a trial differs from the others."),
    Column(
        (),
        ("same bits as CASE",),
        "The number of seeds in which all weights equal those of the named case after every round.",
    ),
    Column((), ("baseline",), "A result to compare the cases with. It is not ranked."),
    Column(
        ("consensus_distance",),
        (),
        "The squared Euclidean distance between a node's weights and the mean model, averaged over the honest nodes.",
    ),
    Column(("mean_model_METRIC",), (), "The score of the nodes' averaged weights on the common test samples."),
    Column(("mean_model_loss",), (), "The loss of the nodes' averaged weights on the common test samples."),
    Column(("macro_f1",), (), "The unweighted mean of the classes' F1 scores, averaged over the honest nodes."),
    Column(("local_loss",), (), "The loss of each node on its own test samples, averaged over the honest nodes."),
)

FLEET_COLUMNS: Final = (
    *_SHARED,
    Column(("accuracy",), ("accuracy",), "The share of all boards' events, or else windows, that get the right class."),
    Column(("found",), ("found",), "The share of all boards' events, faults or runs that are detected."),
    Column(
        ("false_alarms_per_hour",),
        ("false alarms per hour",),
        "How often a board reports an event that did not happen, per hour and averaged over the boards.",
    ),
    Column(("rmse",), ("RMSE",), "The root mean squared error, in a fleet that predicts a number."),
    Column(("bytes_node",), ("kB sent per board",), "The bytes that a board has sent, averaged over the boards."),
    Column(("rounds",), ("rounds",), "The number of rounds in the longest burst."),
    Column(
        ("adapted",),
        ("adapted",),
        "Whether the boards adapted their learning rate, steps and weight decay by themselves.",
    ),
)


def meaning_of(name: str, columns: Sequence[Column]) -> str | None:
    """Return the definition of a field or heading, or None if it has none."""
    return next((column.meaning for column in columns if column.has_name(name)), None)


def legend(names: Iterable[str], columns: Sequence[Column]) -> dict[str, str]:
    """Return the definitions of these headings, in their order."""
    return {name: meaning for name in names if (meaning := meaning_of(name, columns))}


def markdown_legend(names: Iterable[str], columns: Sequence[Column]) -> list[str]:
    """Return the lines of the section of a summary that defines its headings."""
    return ["", "## Columns", "", *(f"- {name}: {meaning}" for name, meaning in legend(names, columns).items())]

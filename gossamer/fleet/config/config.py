"""Define the options of a fleet file (docs/fleets/fleets.md), and translate them into the settings of a node.

The sections list what a fleet supports. An option that is added to experiments is unknown here until it is listed.
"""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Annotated, Any, Final, Literal

from pydantic import Field, WithJsonSchema

from gossamer.experiment._explain import Finding
from gossamer.experiment._sections import (
    ExperimentSection,
    Fractions,
    LinkSection,
    ModelSection,
    RulesSchedule,
    ScheduleSection,
    TrainSection,
)
from gossamer.experiment.boards import BoardsSection
from gossamer.experiment.data import DataSection
from gossamer.experiment.energy import EnergySection, FleetEnergy
from gossamer.experiment.layers import Layers, Trainable
from gossamer.experiment.policies import PolicySection
from gossamer.experiment.section import (
    U32_MAX,
    Beta,
    Count,
    Count16,
    Ema,
    Factor,
    NonNegative,
    Positive,
    Probability,
    Section,
)
from gossamer.experiment.topologies import FullTopology, Link
from gossamer.extras.typed.commands import MARGIN_MAX, Commands
from gossamer.fleet.config.actions import ActionSection, check_actions
from gossamer.fleet.config.ask import AskSection
from gossamer.fleet.config.board import BoardKind, Sense
from gossamer.fleet.config.device import DeviceSection, check_device
from gossamer.fleet.config.front import FrontSection, check_front
from gossamer.fleet.config.learner import OPTIONS, LearnerName, LearnerOptions, options_of
from gossamer.fleet.config.named_boards import missing_part, named_boards
from gossamer.fleet.config.pins import PinProblem, check_board_pins, check_pins
from gossamer.fleet.config.traces import Texts, TracesSection
from gossamer.fleet.config.trial import TrialSection, check_trial
from gossamer.spec.constants import (
    DRIFT_PERCENT_MAX,
    LAYERS_MAX,
    MILESTONES_MAX,
    MTU_MAX,
    MTU_MIN,
    QUANTITY_BYTES,
    SENSITIVITY_PERCENT_MAX,
    SENSITIVITY_PERCENT_MIN,
    TALLY_TEACHERS_MAX,
    Learner,
)
from gossamer.spec.learners import FleetLearner, learner_class
from gossamer.util.suggestions import allowed_names, similar_names

NODES: Final = 65534  # the most boards that a fleet can have
PEERS_MAX: Final = 64
_PATIENCE_MAX: Final = 1_000_000  # rounds
POLICY_DEFAULTS: Final = {"name": "dpsgd", "bits": 8}
NORMAL_CLASSES: Final = ("normal", "anomaly")  # of a fleet with `learn_normal_s`
USE_EXAMPLES: Final = 'write only kind = "examples" under [model]'
VIBRATION_CLASSES: Final = ("normal", "louder", "changed")  # These replace them with the front end `vibration`.
# Samples may fill this much of the 256 KiB partition `samples`; the log needs the rest to move records (gs_log.c).
SAMPLES_BYTES: Final = 200_000
RECORD_BYTES: Final = 19
_ROW_BYTES_MAX: Final = 1900


class FleetSection(LearnerOptions):
    """What the boards sense, which samples they keep, and when they learn."""

    classes: Annotated[tuple[Annotated[str, Field(min_length=1)], ...], Field(min_length=1, max_length=255)]
    """Names of the classes. The application uses their positions: 0, 1, and so on. Required unless `learn_normal_s` or
    `target` is set. A single class needs the learner `examples` and `unknown_below`."""
    typed: bool | None = None
    """Boards know each class as a spoken command at their first start, by its English name. This needs the learner
    `examples` and a speech model with a text encoder, such as `english_3`."""
    say: dict[str, Texts] = {}
    """What is said for a class instead of its name, such as `{ lamp = ["lights on", "lamp on"] }`. A class with `[]`
    is only taught. Each wording takes 194 bytes of RAM."""
    pronounce: dict[str, str] = {}
    """Phonemes in ARPAbet for words whose pronunciation is guessed wrongly, such as `{ luna = "L UW N AH" }`."""
    variants: bool | None = None
    """Also understand the usual wordings of typed commands, such as "turn on the lights" for "lights on", and reject
    opposites that are no class. It is on by default with the speech model `english_3`. The build warns if it leaves
    some out to stay within 64 wordings and 96 opposites, or if two classes are wordings of one command. Each opposite
    takes 96 bytes of RAM."""
    margin: Annotated[float, Field(ge=0, le=MARGIN_MAX)] | None = None
    """A board does nothing unless a typed command is this much nearer than any other. `english_3` brings its own
    default; with other models it is 0, and 0.04 is a good start."""
    wake_word: Texts = ()
    """English words that must be said before each command, such as `"hey jarvis"`, or a list of alternatives. The LED
    then shows when to speak."""
    front: FrontSection
    features: int | tuple[Annotated[str, Field(min_length=1)], ...] | None = None
    """In place of `front`, for an application that computes rows of features itself: their number, or their names in
    the tables. Without `[model]`, such a fleet trains one hidden layer in bursts."""
    ranges: tuple[tuple[float, float], ...] = ()
    """The least and the greatest usual value of each of the `features`, such as `[[0, 40], [900, 1100]]`, or one pair
    for all. They replace the scaling that is measured on tables, but not that of `model.weights`."""
    target: Annotated[str, Field(min_length=1)] | None = None
    """In place of `classes`, for a fleet with `features`: the name of the number that boards learn to answer with,
    which is its column in the tables."""
    target_range: tuple[float, float] | None = None
    """The least and the greatest usual value of the `target`. By default, its scale is measured on the tables. It has
    no effect beside `model.weights`."""
    scaling: Annotated[str, Field(min_length=1)] = "traces"
    """Folder of traces, or of the tables for `features`, relative to the fleet file. The first build computes the
    feature scaling from them, unless the speech model brings its own."""
    traces: TracesSection = TracesSection()
    labels: Literal["event", "state"] = "event"
    """Whether a label applies to the most active window in its time span (`event`) or to all windows (`state`)."""
    background: Annotated[str, Field(min_length=1)] | None = None
    """Class for unlabelled windows. By default, boards learn only from labelled windows."""
    feature_bytes: Annotated[int, Field(ge=1, le=2)] = 1
    """Bytes in which a lesson stores each feature. 2 are 256 times as precise, and need `target`. `gossamer new`
    chooses them if rounding would cost accuracy. A change makes boards drop their rows."""
    keep: Annotated[int, Field(ge=4, le=65535)] = 200
    """Number of samples that a board stores, balanced by class. With `examples`, it counts those of all boards."""
    lessons: tuple[Annotated[str, Field(min_length=1)], ...] = ()
    """Folders of traces, relative to the fleet file, whose labels all boards start with as if they had been taught.
    These examples are part of the image, and do not count towards `keep`. Only for the learner `examples`."""
    held_out: Annotated[float, Field(ge=0, lt=1)] = 0.2
    """Fraction of the samples that is used to measure accuracy instead of training, in steps of 0.001."""
    round_new: Count = 5
    """A round begins after this many new samples. Not with bursts."""
    round_every_s: Annotated[int, Field(ge=1, le=4_000_000)] = 900
    """A round also begins this many seconds after the previous one. With bursts or `examples`, a board instead renews
    one sample of the background at this interval."""
    peers: Annotated[int, Field(ge=0, le=PEERS_MAX)] = 4
    """Maximum number of neighbours per board. In a larger fleet, the boards form a ring with half on each side."""
    links: Annotated[tuple[Link, ...], Field(max_length=65535)] = ()
    """Pairs of neighbours, such as `[[0, 1], [1, 4]]`. They replace `peers`."""
    seed: Annotated[int, Field(ge=0, lt=2**32)] = 1
    """Seed of a network's first weights, its batches and its policy, and of the errors that `[link]` simulates."""
    journal: Literal["flash", "broker"] = "flash"
    """With `broker`, boards also publish their journals, which contain their samples, in encrypted form."""
    updatable_backbone: bool = False
    """Let `fleet update` replace the backbone's weights. Its layers' settings then take some RAM instead of flash."""
    home: Literal["off", "show", "teach"] = "off"
    """Home Assistant support: `show` publishes a board's state, and `teach` also accepts labels."""
    unknown_below: Annotated[float, Field(ge=0, le=1)] = 0.0
    """A prediction with a lower confidence is reported as `GOSSAMER_UNKNOWN`. 0 disables this. With the learner
    `examples`, the built-in speech model brings its own default."""
    unknown_beyond: Annotated[float, Field(ge=0, le=16)] = 0.0
    """A row of `features` is `GOSSAMER_UNKNOWN` if it is more standard deviations than this from the mean, as a root
    mean square, and unlike every board's lessons. 0 disables this. `gossamer new` chooses a value that covers every
    class of its tables."""
    debounce_s: Annotated[float, Field(ge=0, le=86400)] = 0.0
    """An event is not reported if the last reported one has its class, and lies less than this many seconds back."""
    spacing_s: Annotated[float, Field(ge=0, le=86400)] = 0.0
    """The least time between two events of any class, in seconds. Windows that are closer belong to one event.
    0 stands for the duration of a window. With this option, `debounce_s` drops the events of any class whose
    confidence is below 0.8, and no others, because the end of a long gesture can resemble a short one."""
    hold_s: Annotated[float, Field(ge=0, le=86400)] = 0.0
    """A new state, or an anomaly, is reported only after it has lasted this many seconds. 0 reports it at once. With
    `learn_normal_s`, the default is 15."""
    learn_normal_s: Annotated[int, Field(ge=1, le=4_000_000)] | None = None
    """Learn what is normal for this many seconds, and then report anomalies. It replaces `classes` and `[model]`.
    With the front end `vibration`, boards follow slow changes and report `changed` or `louder`."""
    follow_drift: Annotated[float, Field(ge=0, le=DRIFT_PERCENT_MAX / 100)] | None = None
    """Let the limit of anomalies rise with slow drift, by at most this fraction, in steps of 0.01. Only with
    `learn_normal_s`, and not with the front end `vibration`."""
    sensitivity: Annotated[float, Field(ge=SENSITIVITY_PERCENT_MIN / 100, le=SENSITIVITY_PERCENT_MAX / 100)] = 1.0
    """How readily a machine is reported as `changed`. It multiplies the distance, so 0.5 ignores more small changes,
    including faint faults. Only with `learn_normal_s` and the front end `vibration`."""
    ask: AskSection | None = None
    actions: tuple[ActionSection, ...] = ()
    """Output pins that classes switch."""
    share_outputs: bool = False
    """Let a class that any board recognizes switch the outputs of all boards, except those with `during`."""
    board: tuple[BoardKind, ...] = ()
    """The kind of board, whose pins the starters use: a name, a table that describes it, or a list of these."""
    device: DeviceSection = DeviceSection()
    trial: TrialSection = TrialSection()

    def learner(self, kind: Learner) -> FleetLearner:
        """Return a learner with these options."""
        given = self.model_dump(include=set(options_of(kind)), exclude_none=True)
        return learner_class(kind)(self.front.features, len(self.classes), self.keep, **given)

    @property
    def shown_classes(self) -> tuple[str, ...]:
        """What to call each label. All ranges of a numeric target go by its name."""
        return (self.target,) * len(self.classes) if self.target else self.classes

    @property
    def row_values(self) -> int:
        """The number of features that the user knows of. The bytes of a numeric target follow them."""
        return self.front.features - (QUANTITY_BYTES if self.target else 0)

    @property
    def sample_bytes(self) -> int:
        """The size of a stored sample's features, with their second bytes if they have any."""
        return self.front.features + (self.feature_bytes - 1) * self.row_values

    @property
    def commands(self) -> Commands:
        """Return the options about typed commands."""
        return Commands(
            self.classes,
            bool(self.typed),
            self.say,
            self.pronounce,
            self.background,
            self.margin,
            self.variants,
            self.wake_word,
        )

    @property
    def sense(self) -> Sense:
        """Return the part of a board that the fleet learns from."""
        if self.front.is_sound:
            return "microphone"
        return "camera" if self.front.picture else "sensor"

    def check_pins(self, uses: Iterable[tuple[int, str]]) -> Iterator[PinProblem]:
        """Yield the problems of pins, each given with its purpose, on every kind of board in the fleet."""
        return check_pins(self.board, self.sense, uses)

    @property
    def shared_actions(self) -> list[ActionSection]:
        """The actions that any board can trigger."""
        return [
            action
            for action in self.actions
            if action.shared or (action.shared is None and self.share_outputs and not action.during)
        ]

    def check_action_pins(self) -> Iterator[PinProblem]:
        """Yield the problems of the pins that actions switch. Actions of different boards may share a pin."""
        return self.check_pins((pin, "an action") for pin in dict.fromkeys(action.pin for action in self.actions))

    def check_board_pins(self) -> Iterator[PinProblem]:
        """Yield the problems of the boards' own pins."""
        for kind in self.board:
            trusted = named_boards().get(kind.name) or named_boards().get(kind.like or "")
            yield from check_board_pins(kind, self.sense, trusted)

    @property
    def hold_ms(self) -> int:
        """Return the hold time as the image has it."""
        return round(1000 * self.hold_s)

    @property
    def spacing_ms(self) -> int:
        """`spacing_s` as the image stores it."""
        return round(1000 * self.spacing_s)

    @property
    def debounce_ms(self) -> int:
        """`debounce_s` as the image stores it."""
        return round(1000 * self.debounce_s)

    @property
    def has_states(self) -> bool:
        """Whether actions follow states rather than events, as they do for pictures too."""
        return self.labels == "state" or self.learn_normal_s is not None or self.front.picture is not None

    @property
    def watches_vibration(self) -> bool:
        """Whether boards follow a machine's slow changes, and report "changed" and "louder"."""
        return self.learn_normal_s is not None and self.front.kind == "vibration"

    @property
    def truths(self) -> tuple[str, ...]:
        """Return the names that recordings use. A fault is `anomaly` there, whichever way it is reported."""
        return NORMAL_CLASSES if self.watches_vibration else self.classes

    @property
    def drift_percent(self) -> int:
        """Return the bound of drift as the image has it."""
        return round(100 * (self.follow_drift or 0))

    @property
    def sensitivity_percent(self) -> int:
        """Return the sensitivity as the image has it."""
        return round(100 * self.sensitivity)

    @property
    def pairs(self) -> list[Link]:
        """Return the links in order, each once, the lower board first."""
        return sorted({(min(link), max(link)) for link in self.links})

    @property
    def peers_max(self) -> int:
        """Return the most neighbours that a board has."""
        return max(Counter(board for pair in self.pairs for board in pair).values(), default=self.peers)


class FleetModel(Section):
    """How the boards learn. This table is required unless `fleet.learn_normal_s` is set."""

    kind: LearnerName = "network"
    """`network` trains a neural network and shares weights. `examples` shares samples and solves a linear classifier.
    `anomaly` is selected by `fleet.learn_normal_s`."""
    input: tuple[Count16, Count16, Count16] | None = None
    layers: Layers | None = None
    """The widths of dense layers from features to classes, or one table per layer. Required for `network`, unless
    `weights` or `means` is set."""
    init: Literal["glorot", "he"] = "glorot"
    weights: Annotated[str, Field(min_length=1)] | None = None
    """Trained weights that all boards start from: the folder of a run, a search or another fleet, or a `weights.npz`,
    relative to the fleet file. They bring their layers and feature scaling along."""
    samples: str = ""
    """The file of training samples that `gossamer new --with-samples` wrote, relative to the fleet file. The image then
    holds them, and boards rehearse them in bursts. Whoever has the firmware or a board can read them. If the file is
    missing, commands warn and go on without it."""
    order: Literal["by_channel", "by_reading"] | None = None
    """How a window was laid out in the samples that `weights` were trained on, if their shape does not show it:
    `by_channel` is x0 x1 ... y0 y1 ..., and `by_reading` is x0 y0 x1 y1 .... Only for the front end `raw`. With
    `by_channel`, listed layers read the window as boards have it, whatever their `input`."""
    bursts: bool = False
    """Train in a burst of rounds after each lesson, and stay silent otherwise. `means`, and any
    schedule but `constant` and `plateau`, switch this on. The defaults are then Gist, AdaStair, a higher `train.lr`
    and no held-out samples."""
    burst_rounds: Annotated[int, Field(ge=1, le=1000)] = 16
    """Rounds of training in every burst. The schedule runs over them as over an experiment's rounds. If this is left
    out, boards without `means` run up to 214 rounds, as many as the fleet's samples need and a minute has time for."""
    broadcast: bool = True
    """In bursts, let teachers broadcast their weights and take turns. With `false`, all of them train in every round,
    and each message goes to the peer that the policy names, as in an experiment. Many teachers then learn slowly."""
    means: bool = False
    """Also share each class's mean features, and start a single dense layer from them, so that all boards answer
    within seconds. The mean of a single lesson reveals its features to whoever has the fleet's key."""
    teachers: Annotated[int, Field(ge=1, le=TALLY_TEACHERS_MAX)] | None = None
    """Number of boards whose means count for each class. The default is as many as fit 10 KiB, and at least 8."""
    outlines: bool = True
    """In bursts without `means`, also share the mean and shape of each class that has eight or more samples, so that
    the others keep it well when its teacher is gone. Whoever has the fleet's key can read these outlines."""

    @property
    def rounds(self) -> int:
        """Return the number of rounds that schedules and rules run over."""
        return self.burst_rounds if self.bursts else U32_MAX

    @property
    def number(self) -> Learner:
        """Return the kind as images name it."""
        return Learner[self.kind.upper()]


class FleetTrain(Section):
    """Local training. Only for `model.kind = "network"`."""

    batch: Count16 = 12
    local_steps: Count16 = 20
    optimizer: Literal["sgd", "adam"] = "sgd"
    lr: Positive = 0.05
    momentum: Beta = 0.0
    beta1: Beta = 0.9
    beta2: Beta = 0.999
    epsilon: Positive = 1e-8
    weight_decay: NonNegative = 0.0
    trainable: Trainable = "all"
    """The layers to train: `"all"`, a number n for the last n layers with parameters, or a list of layer names. The
    others keep `model.weights`, stay in flash, and are not sent."""


class FleetSchedule(Section):
    """The schedules of a network without bursts."""

    policy: Literal["constant", "plateau"] = "constant"
    """`plateau` lowers the rate when the training loss stalls, at most eight times."""
    patience: Annotated[Any, WithJsonSchema({"type": "integer", "minimum": 1, "maximum": _PATIENCE_MAX})] = 20
    """Number of rounds for which the loss may stall before the rate is lowered. Only for `plateau`."""
    loss_factor: Factor = 2.0
    floor: Positive = 0.005
    reference: Literal["mean", "best", "ema"] = "best"
    loss_ema: Ema = 0.1

    def problems(self) -> list[Finding]:
        """Check `patience`. Beside a constant rate, earlier versions accepted an experiment's list of fractions."""
        key, given = ("schedule", "patience"), "patience" in self.model_fields_set
        if self.policy == "plateau" and (type(self.patience) is not int or not 1 <= self.patience <= _PATIENCE_MAX):
            return [(key, f"is {self.patience!r}", f"allowed 1 .. {_PATIENCE_MAX} rounds")]
        if self.policy == "constant" and given and not isinstance(self.patience, tuple):
            return [
                (key, "has no effect with a constant learning rate", 'remove it, or set schedule.policy = "plateau"')
            ]
        return []

    def for_node(self) -> ScheduleSection:
        """Return the node's schedule: `plateau` is AdaLoss, whose patience is a share of all rounds, rounded up."""
        given = _given(self)
        given.pop("patience", None)
        if self.policy == "constant":
            return ScheduleSection(**given)
        shares = ((self.patience - 0.5) / U32_MAX,) * MILESTONES_MAX
        return ScheduleSection(**{**dict(self), "policy": "adaloss", "patience": shares})  # ty: ignore[invalid-argument-type]


class StoredSchedule(FleetSchedule):
    """The same in a fleet's folder, whose file may have two options that had no effect, but are in its image."""

    milestones: Fractions = ScheduleSection().milestones
    stair_factor: Factor = ScheduleSection().stair_factor


class FleetLink(Section):
    """The size of frames, and the transmission errors that `fleet try` simulates on all links."""

    loss: Probability = 0.0
    corruption: Probability = 0.0
    duplication: Probability = 0.0
    mtu_bytes: Annotated[int, Field(ge=MTU_MIN, le=MTU_MAX)] = 1024
    auth: bool = True
    """Add an authentication tag to every frame. Boards require this."""
    reassembly: Annotated[int, Field(ge=1, le=64)] = 2
    """Number of incomplete messages that a node can hold at a time."""


class FleetConfig(Section):
    """Hold the options of a fleet file, each valid by itself."""

    name: str
    """Name of the fleet, used for folders and MQTT topics."""
    model: FleetModel
    train: FleetTrain
    schedule: FleetSchedule | ScheduleSection | RulesSchedule
    """How the learning rate changes. With bursts, this is the table of an experiment."""
    policy: PolicySection
    """What boards send, and how they merge what they receive. Only for `model.kind = "network"`."""
    link: FleetLink
    fleet: FleetSection
    boards: BoardsSection = BoardsSection()
    energy: FleetEnergy = FleetEnergy()

    def node_sections(self) -> dict[str, Section]:
        """Return what a board's node runs, as the sections of an `Experiment`.

        A node reads the same image in a fleet and in an experiment. That image bounds node ids and round numbers, so a
        fleet, which has neither bound, gets the largest values.
        """
        train = {name: getattr(self.train, name) for name in ("batch", "local_steps", "lr")} | _given(self.train)
        layers = (self.fleet.front.features, len(self.fleet.classes))
        model: dict[str, Any] = {"layers": layers} | _given(self.model)
        model = {name: value for name, value in model.items() if name in ModelSection.model_fields}
        return {
            "experiment": ExperimentSection(
                name=self.name, seed=self.fleet.seed, nodes=NODES, rounds=self.model.rounds, pace="free"
            ),
            "data": DataSection(set="sensors", validation=self.fleet.held_out),
            "model": ModelSection(**model),
            "train": TrainSection(**train),
            "schedule": self.schedule.for_node() if isinstance(self.schedule, FleetSchedule) else self.schedule,
            "policy": self.policy,
            "topology": FullTopology(kind="full"),
            "link": LinkSection(**dict(self.link)),
            "boards": self.boards,
            "energy": EnergySection(**_given(self.energy)),
        }


def _given(section: Section) -> dict[str, Any]:
    """Return the options that the file sets; later checks tell them from defaults."""
    return {name: getattr(section, name) for name in section.model_fields_set}


def class_crc(name: str) -> int:
    """Return the number by which a board recognizes a class in another image (SPEC.md 15.1)."""
    return zlib.crc32(name.encode())


def check_fleet(fleet: FleetSection, model: Section | None) -> list[Finding]:
    """Return the problems within [fleet], and between it and the model, if that is valid."""
    found: list[Finding] = []
    front, classes = fleet.front, len(fleet.classes)
    if classes == 1 and isinstance(model, FleetModel) and (fix := _fix_for_one_class(fleet, model)):
        return [(("fleet", "classes"), "has one class, which boards would answer to everything", fix)]
    if len(set(fleet.classes)) < classes:
        found.append((("fleet", "classes"), "names a class twice", "name each once"))
    elif len(set(map(class_crc, fleet.classes))) < classes:
        found.append((("fleet", "classes"), "has two names with the same CRC-32, which boards confuse", "rename one"))
    if fleet.background is not None and fleet.background not in fleet.classes:
        fix = allowed_names(fleet.classes, similar_names(fleet.background, fleet.classes))
        found.append((("fleet", "background"), f"is {fleet.background!r}", fix))
    if any(low == high for low, high in fleet.pairs):
        found.append(
            (("fleet", "links"), "links a board to itself", "name two boards in each, such as [[0, 1], [1, 2]]")
        )
    elif fleet.peers_max > PEERS_MAX:
        found.append((("fleet", "links"), f"gives a board {fleet.peers_max} neighbours", f"allowed {PEERS_MAX}"))
    for option in "debounce_s", "spacing_s":
        if getattr(fleet, option) and (fleet.labels != "event" or fleet.learn_normal_s is not None):
            found.append((("fleet", option), "applies only to events", "use hold_s"))
    if fleet.hold_s and fleet.labels == "event" and fleet.learn_normal_s is None:
        found.append((("fleet", "hold_s"), "does not apply to events", 'remove it, or set labels = "state"'))
    elif fleet.hold_s and fleet.ask is not None:
        found.append((("fleet", "hold_s"), "does not apply to the answers of fleet.ask", "remove one of the two"))
    found += check_actions(fleet.actions, fleet.classes, fleet.has_states, fleet.background)
    found += check_trial(fleet.trial)
    front_problems = check_front(front)
    found += front_problems or _check_boards(fleet)
    if not front_problems:
        found += check_device(fleet.device, fleet.sense, front.channels, bool(fleet.board))
    fits = SAMPLES_BYTES // (fleet.sample_bytes + RECORD_BYTES) if fleet.sample_bytes <= _ROW_BYTES_MAX else 0
    if fleet.keep > fits:
        what = f"is {fleet.keep} samples of {fleet.sample_bytes} bytes; a board's flash has room for {fits}"
        found.append((("fleet", "keep"), what, "lower it, or use fewer features"))
    if not isinstance(model, FleetModel):
        return found
    found += _check_learner(fleet, model)
    if model.order is not None and ((model.weights is None and model.input is None) or front.kind != "raw"):
        what = "applies only to model.weights or model.input with the front end 'raw'"
        found.append((("model", "order"), what, "remove it"))
    layers = list(model.layers or ()) if learner_class(model.number).trains else []
    if len(layers) > 1 and all(isinstance(width, int) for width in layers):
        wanted = [front.features, *layers[1:-1], classes]
        if layers != wanted:
            what = f"is {layers}, but windows have {front.features} features, and there are {classes} classes"
            found.append((("model", "layers"), what, f"write {wanted}"))
    return found


def _fix_for_one_class(fleet: FleetSection, model: FleetModel) -> str | None:
    """Return what a fleet with one class must change so that its boards can answer "unknown", if anything."""
    learner = learner_class(model.number)
    if learner.learns_normal:
        return None  # `_check_learner` refuses its classes.
    if learner.trains and not model.means:
        return 'add another, such as "other", or set model.kind = "examples" and fleet.unknown_below'
    if fleet.background is not None:
        return "add another, or remove fleet.background"
    if not fleet.unknown_below:
        return "set fleet.unknown_below, such as 0.7, or add another class"
    return None


def _check_boards(fleet: FleetSection) -> list[Finding]:
    key = ("fleet", "board")
    found: list[Finding] = [(key, one.what, one.fix) for one in fleet.check_board_pins() if not one.is_warning]
    if fleet.sense != "sensor":  # An application may read any other sensor in a way of its own.
        found += [(key, *missing) for kind in fleet.board if (missing := missing_part(kind, fleet.sense))]
    places = {action.pin: place for place, action in enumerate(fleet.actions)}
    for problem in fleet.check_action_pins():
        if not problem.is_warning:
            found.append((("fleet", "actions", places[problem.pin], "pin"), problem.what, problem.fix))
    return found


def _check_layers(layers: Sequence[object]) -> Iterator[Finding]:
    """Refuse what only the nodes of experiments train."""
    if (count := len(layers) - any(isinstance(layer, int) for layer in layers)) > LAYERS_MAX:
        yield ("model", "layers"), f"has {count} layers", f"allowed up to {LAYERS_MAX} in a fleet"
    for at, layer in enumerate(layers):
        if getattr(layer, "kind", None) == "batch_norm":
            what = "is a batch normalization, but a board's batches often hold a single class"
            yield ("model", "layers", at), what, "use group_norm"
        elif not getattr(layer, "bias", True):
            yield ("model", "layers", at, "bias"), "does not apply to fleets", "remove it"


def _check_learner(fleet: FleetSection, model: FleetModel) -> list[Finding]:
    learner = fleet.learner(model.number)
    others = {*OPTIONS, "learn_normal_s"} - options_of(model.number).keys()
    unused = [("fleet", name) for name in sorted(fleet.model_fields_set & {*others, *learner.unused})]
    found: list[Finding] = []
    if fleet.lessons and not learner.takes_given:
        fix = f"remove it and teach the boards, or {USE_EXAMPLES}" if learner.trains else "remove it"
        found.append((("fleet", "lessons"), f"does not apply to the learner '{model.kind}'", fix))
    if not learner.trains:
        for name in sorted(model.model_fields_set - {"kind"}):
            fix = "remove it, or remove model.kind to share weights" if name in ("means", "bursts") else "remove it"
            found.append((("model", name), f"does not apply to the learner '{model.kind}'", fix))
        unused += [("fleet", "ask")] * (fleet.ask is not None)
    elif model.layers is None and not model.means:
        found.append((("model", "layers"), "is missing", 'add it, or set kind = "examples" or means = true'))
    else:
        found += _check_layers(model.layers or ())
    found += [(key, f"does not apply to the learner '{model.kind}'", "remove it") for key in unused]
    if fleet.watches_vibration and fleet.follow_drift:
        found.append((("fleet", "follow_drift"), "does not apply to the front end 'vibration'", "remove it"))
    if fleet.sensitivity != 1 and not fleet.watches_vibration:
        found.append((("fleet", "sensitivity"), "needs learn_normal_s and the front end 'vibration'", "remove it"))
    classes = VIBRATION_CLASSES if fleet.watches_vibration else NORMAL_CLASSES
    if fleet.learn_normal_s is not None and fleet.classes != classes:
        found.append((("fleet", "classes"), "does not apply to a fleet with learn_normal_s", "remove it"))
    for name, allowed in learner.problems():
        found.append((("fleet", name), f"is {getattr(learner, name)}", f"allowed {allowed}"))
    return found

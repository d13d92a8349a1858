"""Define [policy]: the options of each way to share and merge."""

from typing import TYPE_CHECKING, Annotated, Literal, Self, cast

from pydantic import Field, PrivateAttr

from gossamer.experiment.own_rules import OwnRules, PolicySource
from gossamer.experiment.section import (
    Beta,
    Count,
    Count16,
    Ema,
    Factor,
    Fraction01,
    Positive,
    Real,
    Section,
)
from gossamer.spec.constants import PROBES_MAX, PolicyKind

if TYPE_CHECKING:
    from gossamer.rules import Program
    from gossamer.rules.drafts.program import Draft

GIST_FIFO = 10  # places, by default
Bits = Literal[32, 16, 8, 4, 2, 1]


class _Policy(Section):
    bits: Bits = 32
    """Bits per transmitted value. 32 is float32, 16 is bfloat16, and fewer bits give scaled integers."""
    error_feedback: bool = False
    """Add each value's quantization error to the next transmission of that value."""
    frames: Literal["joined", "independent"] | None = None
    """With `independent`, each frame of a message can be used without the others, so a lost frame costs only the values
    in it. With `joined`, it discards its whole message. Experiments have independent frames wherever the policy and
    `link.mtu_bytes` allow them. Fleets have joined frames, unless they train a batch normalization with fewer than 16
    `bits`."""
    fifo: Count16 | None = None
    """Capacity of the queue of received messages. When it is full, the oldest is dropped. The default is computed from
    the policy and the topology."""
    max_norm: Positive | None = None
    """A received message is rejected if the Euclidean norm of its values exceeds this limit. By default, an experiment
    has no limit, and a fleet has 1000."""
    own_weight: Annotated[Real, Field(gt=0, le=1)] = 1.0
    """Factor on the weight that a node gives its own model when it merges."""
    merge_momentum: Beta = 0.0
    """Momentum of merging: the fraction of one round's change by merging that is applied again in the next round."""
    robust: Literal["none", "median", "trimmed", "clipped"] = "none"
    """Replace the weighted mean by a merge that tolerates a few malicious nodes. Not for `gossipfl`, `fedavg`, `choco`
    or `local`."""
    trim: Count16 = 1
    """Number of values that are dropped at each end. Only for `robust = "trimmed"`."""
    clip: Positive = 0.5
    """Clipping radius, as a multiple of the median distance of the messages. Only for `robust = "clipped"`."""

    def unused(self) -> tuple[str, ...]:
        """Name the options that have no meaning beside the others given."""
        return tuple(key for key, rule in (("trim", "trimmed"), ("clip", "clipped")) if self.robust != rule)

    @property
    def kind(self) -> PolicyKind:
        """What the image calls it."""
        return PolicyKind[self.name.upper()]  # ty: ignore[missing-attribute]

    @property
    def program(self) -> Program | None:
        """An author's rules: none."""
        return None

    @property
    def sends_to_all(self) -> bool:
        """Whether every message goes to all peers."""
        return self.program.needs["sends_to_all"] if self.program else self.kind in (PolicyKind.DPSGD, PolicyKind.TOPK)

    @property
    def chooses_receivers(self) -> bool:
        """Whether a broadcast would overrule the policy. Gist only spreads its segments, so one serves it as well."""
        return not self.sends_to_all and self.kind not in (PolicyKind.GIST, PolicyKind.LOCAL)


class GistPolicy(_Policy):
    """Gist: sort the parameters into segments by importance, and send the important segments more often."""

    name: Literal["gist"]
    segments: Count16 = 5
    """Number of segments."""
    sends: Annotated[int, Field(ge=0, le=65535)] = 7
    """Number of segments that a node draws and sends per round. With 0, it sends only the weights of `head`."""
    threshold: Count16 = 5
    """A node merges only when at least this many messages are waiting."""
    unit: Literal["parameter", "kernel", "channel", "layer", "chunk"] = "parameter"
    """The groups of parameters that are ranked and sent together. `kernel` is all weights of one output. `chunk` is
    one two-dimensional kernel of a convolution, or 8 weights of a dense or 1 x 1 layer."""
    score: Literal[
        "weight",
        "update",
        "gradient",
        "taylor",
        "fisher",
        "pending",
        "sample_gradient",
        "sample_gradient_weighted",
        "sample_fisher",
        "sample_fisher_weighted",
        "hutchinson",
        "hutchinson_weighted",
    ] = "update"
    """Importance of a parameter: its magnitude (`weight`), its change in this round (`update`) or since it was last
    sent (`pending`), or a moving average of abs(g) (`gradient`), abs(w * g) (`taylor`) or g * g (`fisher`). The others
    take another pass over the training samples, and are not for fleets: the mean of each sample's abs(g)
    (`sample_gradient`) or g * g (`sample_fisher`), or the Hessian's diagonal (`hutchinson`). `_weighted` multiplies the
    first by abs(w), and the other two by w * w."""
    probes: Annotated[int, Field(ge=1, le=PROBES_MAX)] = 10
    """Number of random directions per batch from which the two `hutchinson` scores are estimated."""
    reduce: Literal["l2", "mean"] = "l2"
    """How the scores within a unit are combined."""
    score_ema: Ema = 0.9
    """Decay rate of the moving average of the scores `gradient`, `taylor` and `fisher`."""
    base: Factor = 1.0
    """Above 1, segments are drawn in proportion to `base` raised to their share of the importance."""
    head: Beta = 0.0
    """Send the most important weights, up to this fraction of the total importance, to every neighbour. With a
    score that measures change, these are the most changed weights. 0 disables it."""
    spread: Literal["uniform_with_replacement", "uniform_without_replacement", "balanced", "round_robin"] = (
        "uniform_with_replacement"
    )
    """How the recipient of each drawn segment is chosen."""
    success: Literal["sender", "equal", "verified"] = "sender"
    """Weight of a message in the merge: the sender's validation score (`sender`), 1 (`equal`), or its effect on the
    receiver's validation loss (`verified`)."""
    success_base: Factor = 1.0
    """Above 1, each merge weight x is replaced by `success_base` raised to x."""


class SegmentedGossipPolicy(_Policy):
    """Segmented gossip: pull each segment of the model from a few random neighbours."""

    name: Literal["segmented_gossip"]
    segments: Count16 = 5
    """Number of segments of equal size."""
    pulls: Count16 = 2
    """Number of neighbours from which each segment is pulled."""


class GossipFlPolicy(_Policy):
    """GossipFL: pair the nodes by bandwidth, and exchange a random subset of the parameters."""

    name: Literal["gossipfl"]
    ratio: Fraction01 = 0.5
    """Fraction of the parameters that is exchanged."""
    reuse_after: Count = 2
    """Minimum number of rounds between two pairings of the same nodes."""


class DpsgdPolicy(_Policy):
    """D-PSGD: send the whole model to every neighbour, and average with Metropolis weights."""

    name: Literal["dpsgd"]


class EpidemicPolicy(_Policy):
    """Epidemic learning: send the whole model to a few random nodes, regardless of the topology."""

    name: Literal["epidemic"]
    fanout: Count16 = 3
    """Number of recipients per round."""


class TopkPolicy(_Policy):
    """Top-k: send every neighbour the parameters that changed most since they were last sent."""

    name: Literal["topk"]
    ratio: Fraction01 = 0.1
    """Fraction of the parameters that is sent."""


class ChocoPolicy(_Policy):
    """CHOCO-SGD: send the compressed difference between the model and the neighbours' copy of it."""

    name: Literal["choco"]
    ratio: Fraction01 = 1.0
    """Fraction of the parameters that is sent."""
    gamma: Annotated[Real, Field(gt=0, le=1)] = 0.5
    """Step size of the consensus update."""


class FedavgPolicy(_Policy):
    """FedAvg: a central server averages all models. It serves as a baseline."""

    name: Literal["fedavg"]


class LocalPolicy(_Policy):
    """Nodes share nothing. It serves as a baseline."""

    name: Literal["local"]


class RulesPolicy(_Policy, OwnRules):
    """A published method, or a policy from your own rule file, such as `"one_peer.py:OnePeer"`.

    The class can declare further options. `gossamer experiment methods NAME` lists those of a published method.
    """

    name: PolicySource
    everybody: bool = False
    """Filled in from the class; do not set it. Whether all other nodes are peers, regardless of the topology."""
    asks: bool = False
    """Filled in from the class; do not set it. Whether nodes request parts from each other and wait for them."""
    _is_alone: bool = PrivateAttr(False)

    @property
    def kind(self) -> PolicyKind:
        """What the image calls it."""
        return PolicyKind.RULES

    @property
    def program(self) -> Program:
        """Read the class. Raises RulesError."""
        program = self.load(self.name, "policy")
        return cast("Draft", program).alone() if (self.__pydantic_private__ or {}).get("_is_alone") else program

    def alone(self) -> Self:
        """Return the section for nodes that share nothing (`Draft.alone`), with only the options of its class."""
        defaults = {key: one.default for key, one in RulesPolicy.model_fields.items() if key not in ("name", "hash")}
        section = self.model_copy(update=defaults)
        section._is_alone = True
        return section


BuiltInPolicy = Annotated[
    GistPolicy
    | SegmentedGossipPolicy
    | GossipFlPolicy
    | DpsgdPolicy
    | EpidemicPolicy
    | TopkPolicy
    | ChocoPolicy
    | FedavgPolicy
    | LocalPolicy,
    Field(discriminator="name"),
]
PolicySection = BuiltInPolicy | RulesPolicy

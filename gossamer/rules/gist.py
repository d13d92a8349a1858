"""Gist: decentralized learning in which a node sends mostly the important parts of its model.

Source: N. Asadi, H. I. Bengu, L. Wulfert, H. Woehrle and W. Kellerer, "Gist - Optimizing Segmentation for
Decentralized Federated Learning on Tiny Devices", FLEdge-AI 2025, https://doi.org/10.1145/3737899.3768527.

A microcontroller cannot afford to send its whole model to every neighbour in every round. Gist has three ideas:

1. Segments follow importance (`cut`). After training, a node sorts its parameters by importance, and cuts that
   order into segments of equal size. The parameters that matter most then travel together, wherever they lie in
   the model.
2. Segments are sent at random, the important ones more often (`draw_segments`, `draw_places`). Each message
   carries one segment to one peer, and a segment is drawn in proportion to its mean importance. Important
   parameters spread quickly, and the others still get their turn.
3. Successful senders count more (`message_weight`, `own_weight`). A message carries its sender's success, which
   is its accuracy on validation samples. Once `threshold` messages are waiting, the receiver replaces each
   parameter by the mean of its own and the received values, weighted by success. All policies share that queue
   and that mean (SPEC.md 6.9).

Start reading at `share`, which a node calls once per round. SPEC.md 6.4 defines every operation and its order.

Our reference for the details is the authors' code (github.com/TinyGist/tinyGist, commit dcb17b6), whose functions
give the same weights as ours within 1e-6 (docs/results/real-boards.md). We differ from it as follows.

- The defaults differ. Their firmware ranks parameters by magnitude, and sends 6 messages from 3 segments. That is
  `score = "weight"`, `sends = 6` and `segments = 3`. We rank by the change in this round, and send 7 from 5.
- `scores.py` lists the scores, among them the seven of their Table 3. They can also average scores across rounds.
- `success_base` is raised to a merge weight as it is, whereas they first normalize the weights.
- By default, a node measures its success on a part of its own samples. Their nodes share a set with all classes.
- The head, the score `pending` and `success = "verified"` go beyond the three ideas, and are off by default.
- Gist does not imply a schedule here. The authors run it with AdaStair, which is `schedule.policy = "adastair"`.
"""

# The numpy engine runs this class as Python, and `make format` translates it into gs_gist.c, together
# with its docstrings and comments. It is written in the language of docs/experiments/rules.md, which converts Python's
# numbers to u32 and f32 in ways that mypy does not know.
# mypy: disable-error-code="override,no-any-return,assignment,arg-type,return-value"

from __future__ import annotations

from gossamer.rules.declare import f32, kept, option, scratch, u16, u32
from gossamer.rules.functions import below, exp, finite, log, mul_div, unit
from gossamer.rules.to_all import ToAll
from gossamer.spec.constants import Score, Spread, Success

__all__ = ["Gist"]

# The values of `score` that need only the weights. The node computes the others in `average` (`scores.py`).
WEIGHT = int(Score.WEIGHT)
UPDATE = int(Score.UPDATE)
PENDING = int(Score.PENDING)

# The values of `spread`, apart from the round robin.
WITH_REPLACEMENT = int(Spread.UNIFORM_WITH_REPLACEMENT)
WITHOUT_REPLACEMENT = int(Spread.UNIFORM_WITHOUT_REPLACEMENT)
BALANCED = int(Spread.BALANCED)

# The values of `weighing`, apart from the sender's success.
EQUAL = int(Success.EQUAL)
VERIFIED = int(Success.VERIFIED)

NEUTRAL_SUCCESS = 0.5  # What verification gives to a message that leaves the validation loss unchanged.
NOT_PACKED = 0  # Packing never returns this for a segment that has units.
DRAWS_PER_SEND = 2  # A message takes one random number for its segment, and the next one for its peer.


class Gist(ToAll):
    """Cut the model into segments by importance, and send the important ones more often.

    A unit is a group of parameters that is ranked and sent together; by default, it is one parameter. A place is
    an index into the node's list of peers. The head is an optional segment 0 that goes to every peer.
    """

    # These are the options of an experiment's [policy]. Their values and defaults come from there.
    segments = option(u32, 1)
    sends = option(u32, 1)
    spread = option(u32, 0)
    score = option(u32, 0)
    base = option(f32, 1.0)
    head = option(f32, 0.0)
    weighing = option(u32, 0)  # An experiment calls this `success`.
    success_base = option(f32, 1.0)

    # The node provides these, and keeps `reference` and `average` up to date (SPEC.md 6.2, 6.3).
    units = option(u32, 1)  # The number of units.
    sizes = kept(u32, 0, "units")  # The number of parameters in each unit.
    reference = kept(f32, 0.0, "parameters")  # The value that was last sent.
    average = kept(f32, 0.0, "parameters")  # A score that needs gradients.

    send_counts = kept(u32, 0, "peers")  # The number of segments that each peer got from the balanced spread.
    cursor = kept(u32)  # The position of the round robin.

    bounds = scratch(u32, "segments + 1")  # Segment k has the units order[bounds[k]] to order[bounds[k + 1] - 1].
    p = scratch(f32, "segments")  # Each segment's mean importance, and later its relative chance of being drawn.
    segment = scratch(u16, "sends")  # The segment that each message carries.
    place = scratch(u16, "sends")  # The peer that each message goes to.
    deck = scratch(u16, "peers")  # The peers, while they are shuffled.

    def share(self) -> None:
        """Send the messages of one round."""
        self.cut()
        self.draw_segments()
        self.draw_places()
        if self.head > 0.0:
            head = self.pack_segment(0)
            self.send_to_all(head)
        # The node has one message buffer, so all copies of a segment leave before the next one is packed.
        for k in range(self.segments):
            if not self.is_drawn(k):
                continue
            part = NOT_PACKED
            for j in range(self.sends):
                if self.segment[j] == k:
                    if part == NOT_PACKED:
                        part = self.pack_segment(k)
                    self.send(self.place[j], part)

    # --- 1. Segments follow importance --------------------------------------------------------------------------------

    def cut(self) -> None:
        """Idea 1: sort the units by importance, and cut them into segments with equal shares of the parameters.

        This sets `bounds`, and leaves each segment's mean importance in `p` (SPEC.md 6.4 a, b, f).
        """
        self.score_parameters()
        # Ranking combines the scores into one importance per unit, and lists the units in `order`, highest first.
        self.rank()
        first = 0  # The first segment behind the head.
        behind = self.parameters  # The number of parameters behind the head.
        if self.head > 0.0:
            first = 1
            self.bounds[1] = self.head_units()
            for i in range(self.bounds[1]):
                behind -= self.sizes[self.order[i]]
        passed = 0
        for k in range(first, self.segments):
            # Subtracting the share of the later segments rounds the end of this one up.
            end = behind - mul_div(self.segments - 1 - k, behind, self.segments - first)
            u = self.bounds[k]
            total = 0.0
            while passed < end:
                number = self.order[u]
                passed += self.sizes[number]
                total += self.importance[number]
                u += 1
            self.bounds[k + 1] = u
            if u > self.bounds[k]:
                self.p[k] = total / f32(u - self.bounds[k])

    def score_parameters(self) -> None:
        """Score each parameter by its magnitude, its change in this round or since it was sent, or its gradients."""
        if self.score == WEIGHT:
            for i in range(self.parameters):
                self.importance[i] = abs(self.w[i])
        elif self.score == UPDATE:
            for i in range(self.parameters):
                self.importance[i] = abs(self.w[i] - self.start[i])
        elif self.score == PENDING:
            for i in range(self.parameters):
                self.importance[i] = abs(self.w[i] - self.reference[i])
        else:
            for i in range(self.parameters):
                self.importance[i] = abs(self.average[i])

    def head_units(self) -> u32:
        """Count the fewest units that hold the fraction `head` of all importance.

        The count is at most one more than that fraction of the units, which bounds the size of a message.
        """
        total = 0.0
        for u in range(self.units):
            total += self.importance[self.order[u]]
        most = min(self.units, u32(self.head * f32(self.units)) + 1)
        running = 0.0
        for u in range(most):
            running += self.importance[self.order[u]]
            if running >= self.head * total:
                return u + 1
        return most

    def edge(self, k: u32) -> u32:
        """Return the index in `order` at which segment k begins."""
        return self.bounds[k]

    def pack_segment(self, k: u32) -> u32:
        """Put the values of segment k and their coordinates into the message buffer."""
        return self.pack_units(k, self.edge(k), self.edge(k + 1), self.field())

    # --- 2. Important segments are sent more often --------------------------------------------------------------------

    def draw_segments(self) -> None:
        """Idea 2: draw a segment for each message, in proportion to its mean importance (SPEC.md 6.4 b, c)."""
        total = self.sum_of_p()
        # If nothing is important, or training has diverged, all segments get the same chance.
        if not finite(total) or total == 0.0:
            for k in range(self.segments):
                self.p[k] = 1.0 if self.is_drawn(k) else 0.0
            total = self.sum_of_p()
        last = 0
        for k in range(self.segments):
            if self.is_drawn(k):
                self.p[k] = self.sharpen(self.p[k] / total, self.base)
                last = k
        total = self.sum_of_p()
        for j in range(self.sends):
            self.segment[j] = self.segment_at(unit(self.draw(DRAWS_PER_SEND * j)) * total, last)

    def segment_at(self, x: f32, last: u32) -> u32:
        """Return the first segment at which the running sum of `p` exceeds x, or else `last`."""
        running = 0.0
        for k in range(last):
            running += self.p[k]
            if running > x and self.is_drawn(k):
                return k
        return last

    def is_drawn(self, k: u32) -> bool:
        """Tell whether segment k takes part in the draw. The head and empty segments do not."""
        return (k > 0 or self.head == 0.0) and self.edge(k) < self.edge(k + 1)

    def sum_of_p(self) -> f32:
        """Add up `p`, in the order of the segments."""
        total = 0.0
        for k in range(self.segments):
            total += self.p[k]
        return total

    def draw_places(self) -> None:
        """Choose a peer for each message, in the way that `spread` names (SPEC.md 6.4 d)."""
        for j in range(self.sends):
            if self.spread == WITH_REPLACEMENT:
                self.place[j] = below(self.draw(DRAWS_PER_SEND * j + 1), self.peers)
            elif self.spread == WITHOUT_REPLACEMENT:
                self.place[j] = self.deal(j % self.peers, self.draw(DRAWS_PER_SEND * j + 1))
            elif self.spread == BALANCED:
                self.place[j] = self.least_served(self.draw(DRAWS_PER_SEND * j + 1))
            else:
                # The peers take turns.
                self.place[j] = self.cursor % self.peers
                self.cursor += 1

    def deal(self, t: u32, u: u32) -> u32:
        """Take step t of a Fisher-Yates shuffle of the peers with the random number u, and return the dealt peer."""
        if t == 0:
            for peer in range(self.peers):
                self.deck[peer] = peer
        other = t + below(u, self.peers - t)
        dealt = self.deck[other]
        self.deck[other] = self.deck[t]
        return dealt

    def least_served(self, u: u32) -> u32:
        """Choose one of the peers that got the fewest segments so far, with the random number u."""
        least = self.send_counts[0]
        candidates = 0
        for peer in range(self.peers):
            if self.send_counts[peer] < least:
                least = self.send_counts[peer]
                candidates = 0
            candidates += u32(self.send_counts[peer] == least)
        ahead = below(u, candidates)  # The number of candidates to pass over.
        found = 0
        while self.send_counts[found] != least or ahead > 0:
            ahead -= u32(self.send_counts[found] == least)
            found += 1
        self.send_counts[found] += 1
        return found

    # --- 3. Successful senders count more -----------------------------------------------------------------------------

    def field(self) -> f32:
        """Return the weight field of this node's messages, which is its success in this round."""
        return self.success

    def message_weight(self, field: f32) -> f32:
        """Idea 3: weight a message by its sender's success, which `field` holds (SPEC.md 6.9).

        With VERIFIED, the receiver passes a success that it has measured on its own samples instead (SPEC.md 6.10).
        """
        return 1.0 if self.weighing == EQUAL else self.sharpen(field, self.success_base)

    def own_weight(self, others: f32) -> f32:
        """Weight the node's own model on the same scale as the messages."""
        if self.weighing == EQUAL:
            return 1.0
        return self.sharpen(NEUTRAL_SUCCESS if self.weighing == VERIFIED else self.success, self.success_base)

    def sharpen(self, x: f32, base: f32) -> f32:
        """Return `base` raised to x. The base 1 turns this off, and leaves x as it is."""
        return exp(x * log(base)) if base > 1.0 else x

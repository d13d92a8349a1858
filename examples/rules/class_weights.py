"""A cross-entropy in which each class counts inversely to how often the node has seen it, with AdaStair's rates."""

from gossamer.rules import f32, kept
from gossamer.rules.schedules import AdaStair


class ClassWeights(AdaStair):
    seen = kept(f32, 0.0, 10)  # One count for each class.

    def see_gradient(self):
        errors, targets = self.logit_gradient.reshape(self.batch, -1), self.targets.reshape(self.batch, -1)
        self.seen += targets.sum(axis=0)
        weights = 1 / (targets * self.seen).sum(axis=1, keepdims=True)
        errors *= weights / weights.mean()
        self.backward()

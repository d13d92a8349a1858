"""The model's weights as a list of matrices, for methods that compress each one by itself."""

from gossamer.rules.methods.metropolis import Metropolis


class Tensors(Metropolis):
    """A method that sends one message per tensor. Each layer has two: its weights, and then its biases."""

    def most_messages(self):
        return 2 * self.layers * max(1, self.peers_max)

    def tensor(self, k):
        """Return where tensor k starts and ends in `w`, and its columns. Biases and batch normalizations have one."""
        layer = k // 2
        if k % 2:
            return self.bias_start(layer), self.layer_end(layer), 1
        first, end = self.layer_start(layer), self.bias_start(layer)
        if self.is_batch_norm(layer):
            return first, end, 1
        return first, end, (end - first) // self.layer_outputs(layer)

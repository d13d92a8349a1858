"""Send the whole model to each neighbour in turn, and average what arrives."""

from gossamer.rules import Rules


class InTurn(Rules):
    def share(self):  # called in every round, after training
        self.pack(1.0)  # put the whole model into a message
        self.send(self.round % self.peers)  # send it to the next neighbour in turn

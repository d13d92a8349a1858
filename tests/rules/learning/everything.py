"""A class that uses every part of the language that takes part in learning, so that one build tests them all."""

from gossamer.rules import Array, Rules, f32, kept, scratch, sqrt, u16, u32


class Everything(Rules):
    parts = 2
    length = kept(f32, 0.0, metric=True)
    checksum = kept(u32, 1, metric=True)
    liar = kept(bool, metric=True)
    loss = kept(f32, 0.0, metric=True)
    error = kept(f32, 0.0, "parameters")
    heard_from = kept(u16, 0, "peers")
    values = scratch(f32, "parameters + 1")
    norms = scratch(f32, "layers")

    def most_messages(self):
        return 2 * self.layers + 1

    def norm(self, numbers: Array[f32], first: u32, end: u32) -> f32:
        squares = 0.0
        for i in range(first, end):
            squares += numbers[i] * numbers[i]
        return sqrt(squares)

    def scale(self, numbers: Array[f32], factor: f32):
        for i in range(len(numbers)):
            numbers[i] *= factor

    def halve(self, numbers: Array[f32]):
        self.scale(numbers, 0.5)

    def count(self, counts: Array[u16], place: u32) -> u32:
        counts[place] = (counts[place] + 40000) & 0xFFFF
        return counts[place]

    def begin_round(self):
        self.liar = self.lies
        for layer in range(self.layers):
            self.w[self.bias_start(layer)] += 0.01 * self.normal()
            self.norms[layer] = self.norm(self.w, self.layer_start(layer), self.layer_end(layer))

    def see_gradient(self):
        for k in range(len(self.targets)):
            self.targets[k] += 0.25 * (self.outputs[k] - self.targets[k]) / f32(self.batch)
        self.scale(self.w, 0.99)
        self.compute()
        self.halve(self.gradient)
        for i in range(self.parameters):
            self.gradient[i] += self.rate * (self.w[i] - self.start[i]) / self.norms[0]

    def share(self):
        self.loss = self.validate()
        for i in range(self.parameters):
            self.error[i] += self.w[i]
            self.values[i] = -self.error[i] if self.lies else self.error[i]
        for place in range(self.peers):
            if (self.node + self.peer(place)) % 2 == 0:
                self.send(place, self.pack_part(self.round % 2, 2.0, self.values))
            self.pack_part(1 - self.round % 2, 1.0)
            self.send(place)
            self.w[place] *= 0.5
        for i in range(self.parameters):
            self.error[i] -= -self.values[i] if self.lies else self.values[i]

    def merge(self):
        for m in range(self.messages):
            for i in range(self.parameters):
                self.values[i] = self.w[i]
            share = 0.1 * self.read(m, self.values)
            for i in range(self.parameters):
                self.w[i] += share * (self.values[i] - self.start[i])
            count = self.count(self.heard_from, self.sender(m))
            self.checksum = (31 * self.checksum + self.peer(self.sender(m)) + count) & 0xFFFFFFFF
        self.loss += self.validate()
        self.length = self.norm(self.w, 0, self.parameters)


class Sparse(Rules):
    """Send the largest differences from what the peers were told; liars are left to `faults.lie`."""

    told = kept(f32, 0.0, "parameters")
    values = scratch(f32, "parameters")

    def share(self):
        for i in range(self.parameters):
            self.values[i] = self.w[i] - self.told[i]
            self.importance[i] = abs(self.values[i])
        self.rank()
        self.pack_units(0, 0, 40, 1.0, self.values)
        for k in range(40):
            self.told[self.order[k]] += self.values[self.order[k]]
        for place in range(self.peers):
            self.send(place)

    def merge(self):
        for m in range(self.messages):
            self.read(m, self.values)
        for i in range(self.parameters):
            self.w[i] += 0.01 * self.values[i]


class Signed(Rules):
    """Sign each message with the sender's id, and count those that `sender` gives to somebody else."""

    right, wrong, last = kept(u32, metric=True), kept(u32, metric=True), kept(f32, metric=True)
    values = scratch(f32, "parameters")

    def most_messages(self):
        return 100

    def share(self):
        self.values[0] = f32(self.node)
        self.pack(f32(self.node), self.values)
        for place in range(self.peers):
            self.send(place)

    def merge(self):
        for m in range(self.messages):
            self.last = self.read(m, self.values)
            if self.last == self.values[0] == f32(self.peer(self.sender(m))):
                self.right += 1
            else:
                self.wrong += 1

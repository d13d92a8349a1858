// An audio worklet that collects the microphone's samples into blocks, so that the page is woken only now and then.

const BLOCK_S = 0.08;
const QUANTUM = 128; // The number of samples in one call of `process`.

registerProcessor("capture", class extends AudioWorkletProcessor {
  #block = new Float32Array(QUANTUM * Math.round((BLOCK_S * sampleRate) / QUANTUM));
  #filled = 0;
  #silence = new Float32Array(QUANTUM);

  process([channels]) {
    this.#block.set(channels[0] ?? this.#silence, this.#filled); // A muted source may have no channels.
    this.#filled += QUANTUM;
    if (this.#filled === this.#block.length) {
      this.port.postMessage(this.#block);
      this.#filled = 0;
    }
    return true;
  }
});

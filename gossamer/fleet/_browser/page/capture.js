// An audio worklet that collects the microphone's samples into blocks, so that the page is woken only now and then.

const BLOCK_S = 0.08;
const QUANTUM = 128; // The number of samples in one call of `process`.

registerProcessor("capture", class extends AudioWorkletProcessor {
  #block = new Float32Array(Math.round(BLOCK_S * sampleRate));
  #filled = 0;
  #silence = new Float32Array(QUANTUM);

  process([channels]) {
    const samples = channels[0] ?? this.#silence; // A muted source may have no channels, but time must go on.
    for (let at = 0; at < samples.length; at++) {
      this.#block[this.#filled++] = samples[at];
      if (this.#filled === this.#block.length) {
        this.port.postMessage(this.#block);
        this.#filled = 0;
      }
    }
    return true;
  }
});

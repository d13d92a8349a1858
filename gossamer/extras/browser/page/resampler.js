// Convert a stream of sound to another sample rate, with a polyphase low-pass filter.
//
// The filter is a sinc under a Kaiser window, with its cutoff at half of the lower rate. Without it, the hiss of an "s"
// would fold into the band that the speech model hears.

const ZERO_CROSSINGS = 16; // On each side of the middle. `gossamer fleet traces` uses the same filter.
const KAISER_BETA = 7; // This attenuates the stop band by about 70 dB.
const FULL_SCALE = 32768;

const greatestCommonDivisor = (a, b) => (b ? greatestCommonDivisor(b, a % b) : a);

const sinc = (x) => (x ? Math.sin(Math.PI * x) / (Math.PI * x) : 1);

/** Return the modified Bessel function of order 0, from its power series. */
function bessel(x) {
  let sum = 1;
  for (let k = 1, term = 1; term > 1e-12 * sum; k++) {
    term *= (x / (2 * k)) ** 2;
    sum += term;
  }
  return sum;
}

/** Return the 2 * reach taps for an output that lies `fraction` of a sample after the input at reach - 1. */
function tapsFor(fraction, reach, bandwidth) {
  const taps = Float32Array.from({ length: 2 * reach }, (_, at) => {
    const distance = at - (reach - 1) - fraction;
    return sinc(distance * bandwidth) * bessel(KAISER_BETA * Math.sqrt(1 - (distance / reach) ** 2));
  });
  const gain = taps.reduce((sum, tap) => sum + tap);
  return taps.map((tap) => tap / gain);
}

export class Resampler {
  #phases; // The taps for each position of an output between two inputs.
  #step; // The distance between outputs, in phases.
  #position = 0; // Where the next output's taps begin in #pending, in phases.
  #pending;

  /** Both rates are whole numbers. */
  constructor(fromHz, toHz) {
    const divisor = greatestCommonDivisor(fromHz, toHz);
    const count = toHz / divisor;
    const bandwidth = Math.min(1, toHz / fromHz);
    const reach = Math.ceil(ZERO_CROSSINGS / bandwidth);
    this.#phases = Array.from({ length: count }, (_, phase) => tapsFor(phase / count, reach, bandwidth));
    this.#step = fromHz / divisor;
    this.#pending = new Float32Array(reach - 1);
  }

  /** Take samples from -1 to 1 in a block of any length, and return the 16-bit samples that they complete. */
  push(block) {
    const input = new Float32Array(this.#pending.length + block.length);
    input.set(this.#pending);
    input.set(block, this.#pending.length);
    const count = this.#phases.length;
    const end = (input.length - this.#phases[0].length + 1) * count;
    const output = new Int16Array(Math.max(0, Math.ceil((end - this.#position) / this.#step)));
    for (let at = 0; at < output.length; at++) {
      const taps = this.#phases[this.#position % count];
      const first = Math.floor(this.#position / count);
      let sum = 0;
      for (let tap = 0; tap < taps.length; tap++) sum += taps[tap] * input[first + tap];
      output[at] = Math.max(-FULL_SCALE, Math.min(FULL_SCALE - 1, Math.round(sum * FULL_SCALE)));
      this.#position += this.#step;
    }
    const used = Math.floor(this.#position / count);
    this.#pending = input.subarray(used);
    this.#position -= used * count;
    return output;
  }
}

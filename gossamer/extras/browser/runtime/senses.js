// The two kinds of input. Each knows how the starter of its kind times a lesson, and keeps what a lesson's recording needs.
import { bytesOf } from "./bytes.js";
import { FleetError } from "./errors.js";

const LISTEN_MS = 2000; // These three times are those of main.c in examples/start/words and examples/start/camera.
const POSE_MS = 1500;
const WAIT_MS = 3000;

export class Hearing {
  #front;
  #block;
  #filled = 0;
  #ring;
  #heard = 0; // The number of samples since the last gap, from which the boards count their windows.
  #labelledAt = 0;

  constructor({ rateHz, window, step, tickMs }) {
    this.#front = { rateHz, window, step };
    this.#block = new Int16Array((rateHz * tickMs) / 1000);
    this.#ring = new Int16Array(Math.ceil((rateHz * LISTEN_MS) / 1000) + 4 * (window + step + this.#block.length));
    this.isLive = false;
    this.cueMs = LISTEN_MS;
    this.labelAfterMs = LISTEN_MS + (500 * window) / rateHz; // A window ends half its length after the word in its middle.
    this.lastMs = LISTEN_MS;
  }

  /** Yield the samples in blocks of one tick, each of which is valid until the next. A remainder waits for more. */
  *blocks(samples) {
    if (!(samples instanceof Int16Array)) throw new FleetError("input", "The boards need sound as 16-bit samples.");
    if (!this.isLive) this.#heard = 0;
    this.isLive = true;
    for (const sample of samples) {
      this.#ring[this.#heard++ % this.#ring.length] = sample;
      this.#block[this.#filled++] = sample;
      if (this.#filled === this.#block.length) {
        this.#filled = 0;
        yield this.#block;
      }
    }
  }

  pause() {
    this.isLive = false;
    this.#filled = 0;
  }

  /** Whether a window has just ended. A trace could not say whether a label at this time came before or after it. */
  get isAtWindowEnd() {
    const { window, step } = this.#front;
    return step % this.#block.length === 0 && step > this.#block.length && (this.#heard - window) % step === 0;
  }

  noteLabel() {
    this.#labelledAt = this.#heard;
  }

  /** Return the sound of the lesson that has just been stored, from one window before its cue. It consists of whole steps,
   *  so its windows stay the same behind other recordings. `labelAt` is the sample at which the label was given. */
  recording() {
    const { rateHz, window, step } = this.#front;
    const cuedAt = this.#labelledAt - (rateHz * this.labelAfterMs) / 1000;
    const first = Math.max(0, step * Math.floor((cuedAt - window) / step));
    const samples = new Int16Array(step * Math.ceil((this.#heard - first) / step));
    for (let at = first; at < this.#heard; ++at) samples[at - first] = this.#ring[at % this.#ring.length];
    return { labelAt: this.#labelledAt - first, lastMs: this.lastMs, data: bytesOf(samples) };
  }
}

export class Sight {
  #picture;
  #newest;
  #labelled;

  constructor({ picture, rateHz }) {
    this.#picture = picture;
    this.cueMs = POSE_MS + Math.ceil(1000 / rateHz);
    this.labelAfterMs = POSE_MS;
    this.giveUpAfterMs = POSE_MS + WAIT_MS;
    this.lastMs = 0; // Only the picture that has just come is meant.
  }

  /** Return an RGBA or RGB picture as the boards take it. */
  pixels(given) {
    const { width, height, colours } = this.#picture;
    const stride = given.length / (width * height);
    if (given.BYTES_PER_ELEMENT !== 1 || (stride !== 3 && stride !== 4)) {
      throw new FleetError("input", `The boards need colour pictures of ${width} × ${height} pixels.`);
    }
    const pixels = new Uint8Array(width * height * colours);
    for (let from = 0, to = 0; from < given.length; from += stride, to += colours) {
      if (colours === 1) {
        pixels[to] = Math.round(0.299 * given[from] + 0.587 * given[from + 1] + 0.114 * given[from + 2]); // ITU-R BT.601
      } else {
        pixels.set(given.subarray(from, from + 3), to);
      }
    }
    this.#newest = pixels;
    return pixels;
  }

  noteLabel() {
    this.#labelled = this.#newest;
  }

  recording() {
    return { data: this.#labelled };
  }
}

// The level meter, and the warning about a microphone that delivers nothing.

import { byId } from "./dom.js";
import { notify, withdraw } from "./notices.js";

const FLOOR_DB = -70;
const STEP_DB = 6; // Smaller changes are not drawn, since drawing costs more than the boards' own work.
const FALL_BLOCKS = 3; // The meter rises at once, but falls only after so many blocks.
const CLIPPING = 32000;
const MUTED_AFTER_S = 3;

export class Meter {
  #rateHz;
  #levelDb = FLOOR_DB;
  #blocksHeld = 0;
  #zeros = 0; // The number of samples since the last one that was not 0.

  constructor(rateHz) {
    this.#rateHz = rateHz;
  }

  show(isShown) {
    byId("level").hidden = !isShown;
    this.#zeros = 0;
    withdraw("muted");
  }

  /** Take a block of 16-bit samples. */
  take(samples) {
    let energy = 0;
    let peak = 0;
    for (let at = 0; at < samples.length; at++) {
      energy += samples[at] ** 2;
      peak = Math.max(peak, Math.abs(samples[at]));
    }
    const blockDb = 10 * Math.log10(energy / samples.length / 32768 ** 2);
    this.#draw(Math.max(FLOOR_DB, blockDb), peak >= CLIPPING);
    this.#watchForSilence(peak, samples.length);
  }

  #draw(levelDb, isLoud) {
    const hasRisen = levelDb > this.#levelDb + STEP_DB;
    const hasFallen = ++this.#blocksHeld >= FALL_BLOCKS && levelDb < this.#levelDb - STEP_DB;
    if (!hasRisen && !hasFallen && !isLoud) return;
    this.#levelDb = levelDb;
    this.#blocksHeld = 0;
    const meter = byId("level");
    meter.classList.toggle("loud", isLoud);
    meter.firstElementChild.style.transform = `scaleX(${1 - levelDb / FLOOR_DB})`;
    meter.setAttribute("aria-valuenow", Math.round(levelDb));
  }

  #watchForSilence(peak, count) {
    const limit = MUTED_AFTER_S * this.#rateHz;
    const wasMuted = this.#zeros >= limit;
    this.#zeros = peak ? 0 : this.#zeros + count;
    if (peak) {
      withdraw("muted");
    } else if (!wasMuted && this.#zeros >= limit) {
      notify("muted", "The microphone delivers only silence. Unmute it, or choose another one in the browser's settings.");
    }
  }
}

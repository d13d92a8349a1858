// One start of one board: an instance of board.wasm. firmware/port/browser/gs_browser.h describes its functions.
import { bytesOf } from "./bytes.js";
import { FleetError } from "./errors.js";

export const UNKNOWN = 255;
// These are gossamer_signal_t.
const SIGNALS = ["none", "cue", "stored", "refused", "neighbour", "class", "alarm", "notice", "again", "unsure", "awake"];

export class Board {
  #calls;
  #host;
  #inboxAt = 0;
  #inboxBytes = 0;
  #flashAt = 0;
  #flashBytes = 0;
  #light = null;

  /** Return a board that is switched off. This is the only asynchronous step. */
  static async create(module) {
    const board = new Board();
    const instance = await WebAssembly.instantiate(module, { host: board.#imports(module) });
    board.#calls = instance.exports;
    return board;
  }

  /** Switch the board on, with a copy of `flash`. `host` has the imported functions, and gets no pointers. */
  start({ id, key, nonce, image, flash }, host) {
    this.#host = host;
    const at = this.#allocate(image.length + key.length + nonce.length);
    const keyAt = at + image.length;
    const nonceAt = keyAt + key.length;
    this.#flashAt = this.#allocate(flash.length);
    this.#flashBytes = flash.length;
    const memory = this.#memory();
    memory.set(image, at);
    memory.set(key, keyAt);
    memory.set(nonce, nonceAt);
    memory.set(flash, this.#flashAt);
    const refusal = this.#calls.start(id, keyAt, nonceAt, at, image.length, this.#flashAt, flash.length);
    if (refusal) throw new FleetError("load", `Board ${id} does not start: ${this.#text(refusal)}.`);
    this.greet();
  }

  /** The flash as it is now. The view is valid until the next call. */
  get flash() {
    return this.#memory().subarray(this.#flashAt, this.#flashAt + this.#flashBytes);
  }

  get samplesPerWindow() {
    return this.#calls.samplesPerWindow();
  }

  /** Return `{signal, red, green, blue}` if the LED has changed since the last call, or else null. */
  takeLight() {
    const light = this.#calls.light();
    if (light === this.#light) return null;
    this.#light = light;
    return { signal: SIGNALS[light >> 24], red: (light >> 16) & 255, green: (light >> 8) & 255, blue: light & 255 };
  }

  work() {
    this.#calls.work();
  }

  receive(frame) {
    this.#calls.receive(this.#put(frame), frame.length);
  }

  greet() {
    this.#calls.greet();
  }

  lose(board) {
    this.#calls.lose(board);
  }

  feed(samples) {
    this.#calls.feed(this.#put(bytesOf(samples)), samples.length);
  }

  feedGap() {
    this.#calls.feed(0, 0);
  }

  feedPicture(pixels) {
    this.#calls.feedPicture(this.#put(pixels));
  }

  cue(forMs) {
    this.#calls.cue(forMs);
  }

  /** Return a gossamer_err_t, as does `undo`. */
  label(label, lastMs) {
    return this.#calls.label(label, lastMs);
  }

  undo() {
    return this.#calls.undo();
  }

  #imports(module) {
    const imports = {};
    for (const { name } of WebAssembly.Module.imports(module)) {
      imports[name] = (...values) => this.#host[name](...values);
    }
    imports.log = (at) => this.#host.log(this.#text(at));
    imports.send = (to, at, length, hasSample) => this.#host.send(to, this.#memory().slice(at, at + length), hasSample);
    return imports;
  }

  #memory() {
    return new Uint8Array(this.#calls.memory.buffer);
  }

  #text(at) {
    const memory = this.#memory();
    return new TextDecoder().decode(memory.subarray(at, memory.indexOf(0, at)));
  }

  #allocate(bytes) {
    const at = this.#calls.allocate(bytes);
    if (!at) throw new FleetError("load", "The browser has no memory left for the boards.");
    return at;
  }

  /** Copy bytes into the module, and return their address there. */
  #put(bytes) {
    if (bytes.length > this.#inboxBytes) {
      this.#inboxBytes = Math.max(2 * bytes.length, 0x8000);
      this.#inboxAt = this.#allocate(this.#inboxBytes);
    }
    this.#memory().set(bytes, this.#inboxAt);
    return this.#inboxAt;
  }
}

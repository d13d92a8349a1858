// Three boards that run the firmware as WebAssembly, and the radio between them. This is the page's only interface.
//
// It uses no DOM, timer or storage. Time is virtual: `hear` and `idle` advance it, and nothing happens between calls.
// Listeners run before the call returns, and may call the fleet. Every event has `atMs`, and all but "change" have `board`.
//
//   guess      {label, likeliest, probability, distance}  The answer for one window; `label` is null if it is unknown.
//   event      {label}                                    A word was recognized, or a class has appeared.
//   listening  {label, active}                            The time to speak or to show begins or ends.
//   lesson     {label, outcome, other, stored}            "taught" and "clipped" are stored. "close" may follow them, with
//                                                         the similar class in `other`, or "unlike" if it fits no wording
//                                                         of a typed command yet. The other outcomes are "silent", "dark",
//                                                         "rate", "no-sample", "cancelled", "undone" and "no-undo".
//   send       {to, bytes, kind, lost}                    A frame has left; `to` is null if it is for all boards.
//   receive    {from, bytes, kind}                        `kind` is "lesson" if the frame carries a sample, or else "other".
//   samples    {counts}                                   The board's samples per class have changed.
//   light      {signal, red, green, blue}                 The LED has changed; colours are from 0 to 255. The signal is
//                                                         "none", "cue", "stored", "again", "refused", "neighbour", "class",
//                                                         "unsure" or "awake".
//   pin        {pin, level}                               An output was switched. `level` is true for on, even if it is
//                                                         active low. A restart puts all outputs into their starting states.
//   status     {troubles}                                 The names of the board's troubles, such as "clipped".
//   log        {text}                                     A line of the board's console.
//   change     {}                                         `save` would now return something else.
//
// A FleetError has one of the codes "load", "damaged", "other-fleet", "classes", "wording", "input", "busy" and "empty".
import { actionsFor } from "./actions.js";
import { Board, UNKNOWN } from "./board.js";
import { checkedClasses } from "./classes.js";
import { Commands } from "./commands.js";
import { FleetError } from "./errors.js";
import { checkImage, givenClasses, withClasses } from "./image.js";
import { renamedFileNames, renamedFlash, withFileNames } from "./renaming.js";
import { erasedFlash, packSaved, unpackSaved } from "./saved.js";
import { Hearing, Sight } from "./senses.js";

export { FleetError };

const BOARDS = 3;
const IDLE_MS_MAX = 60_000; // A computer that has slept need not catch up on hours in which nothing happened.
const OK = 0; // These two are values of gossamer_err_t.
const REFUSED = 6;
const STORED = ["taught", "clipped"];
const REFUSALS = ["silent", "dark", "rate"];

async function fetchBytes(url) {
  const response = await fetch(url);
  if (!response.ok) throw new Error(`status ${response.status}`);
  return new Uint8Array(await response.arrayBuffer());
}

/** Start the fleet in a folder of the site, with empty boards. `read` returns the bytes at a URL. Throws FleetError. */
export async function loadFleet(folder, { read = fetchBytes } = {}) {
  const base = new URL(folder, globalThis.location?.href);
  const readFile = async (name) => {
    try {
      return await read(new URL(name, base));
    } catch (cause) {
      throw new FleetError("load", `The file ${name} could not be loaded. Check the connection, and reload.`, { cause });
    }
  };
  const [text, code, image] = await Promise.all(["fleet.json", "board.wasm", "experiment.bin"].map(readFile));
  let description, module;
  try {
    description = JSON.parse(new TextDecoder().decode(text));
    module = await WebAssembly.compile(code);
    checkImage(image, description);
  } catch (cause) {
    throw new FleetError("load", "The firmware is damaged, or this browser does not run WebAssembly.", { cause });
  }
  const fleet = new Fleet(description, module, image, readFile);
  await fleet.reset();
  return fleet;
}

class Fleet {
  #description;
  #module;
  #fileImage;
  #fileNames; // The present name of each class of the fleet file.
  #readFile;
  #commands = null;
  #key;
  #sense;
  #running = []; // The Board of each element of `boards`.
  #stores = []; // For each board, a Map from the places of its store to their labels.
  #air = [];
  #recordings = [];
  #lesson = null;
  #spareMs = 0;
  #hasChanged = false;
  #listeners = new Map();
  #events = [];
  #restarts = Promise.resolve();

  constructor(description, module, image, readFile) {
    this.#description = description;
    this.#module = module;
    this.#fileImage = image;
    this.#fileNames = description.classes.map(({ name }) => name);
    this.#readFile = readFile;
    this.#key = crypto.getRandomValues(new Uint8Array(description.keyBytes));
    this.#sense = description.input === "sound" ? new Hearing(description) : new Sight(description);
    for (const name of ["name", "input", "rateHz", "picture", "region", "storageKey", "maxClasses"]) {
      this[name] = description[name];
    }
    this.canType = description.typing !== null;
    // Each class has `name`, its wordings in `say`, `warnings` about them, and their words in `pronounced`.
    this.classes = description.classes;
    this.pronounce = description.pronounce;
    this.givenClasses = new Set(); // The names that `fleet.lessons` has lessons for.
    this.downloadFolder = description.download.folder;
    this.downloadFile = description.download.file;
    this.actions = []; // Each is {name, verb, pin}.
    this.image = image; // This is experiment.bin as the boards have it now.
    this.nowMs = 0;
    this.sharesOutputs = false;
    this.listener = null; // The only board that hears, or null for all. The page sets it.
    this.boards = Array.from({ length: BOARDS }, (_, id) => ({
      id,
      radio: true,
      samples: [],
      light: [0, 0, 0],
      pins: [],
      canUndo: false,
      troubles: [],
    }));
  }

  /** Add a listener, and return a function that removes it. */
  on(type, listener) {
    if (!this.#listeners.has(type)) this.#listeners.set(type, new Set());
    this.#listeners.get(type).add(listener);
    return () => this.#listeners.get(type).delete(listener);
  }

  /** The lesson that is being recorded, or null. */
  get lesson() {
    return this.#lesson && { board: this.#lesson.board, label: this.#lesson.label, untilMs: this.#lesson.untilMs };
  }

  get samplesPerLesson() {
    return this.#running[0].samplesPerWindow;
  }

  /** The number of lessons that `download` would hold. */
  get recordings() {
    return this.#currentRecordings().length;
  }

  // --- input and time ------------------------------------------------------------------------------------------------

  /** Whether sound reaches a board. One that is being taught hears its lesson in any case. */
  hears(board) {
    return this.listener === null || this.listener === board || this.#lesson?.board === board;
  }

  /** Play an Int16Array of any length, at `rateHz`. A board that does not hear it gets silence, and so stays in step. */
  hear(samples) {
    this.#need("sound");
    for (const block of this.#sense.blocks(samples)) {
      this.nowMs += this.#description.tickMs;
      for (const [id, board] of this.#running.entries()) board.feed(this.hears(id) ? block : new Int16Array(block.length));
      this.#followSoundLesson();
      this.#work();
    }
    this.#flush();
  }

  /** Show all boards an RGBA or RGB picture of the size `picture`. It takes no time, so call `idle` between pictures. */
  see(picture) {
    this.#need("pictures");
    const pixels = this.#sense.pixels(picture);
    for (const board of this.#running) board.feedPicture(pixels);
    if (this.#lesson?.isListening && this.nowMs >= this.#lesson.untilMs) this.#label();
    this.#work();
    this.#flush();
  }

  /** Let time pass without input. In sound, this is a gap, which cancels a lesson. */
  idle(ms) {
    if (this.input === "sound") {
      if (this.#sense.isLive) for (const board of this.#running) board.feedGap();
      this.#sense.pause();
      if (!this.#lesson?.isLabelled) this.#endLesson("cancelled");
    }
    this.#spareMs += ms > 0 ? Math.min(ms, IDLE_MS_MAX) : 0;
    for (const { tickMs } = this.#description; this.#spareMs >= tickMs; this.#spareMs -= tickMs) {
      this.nowMs += tickMs;
      if (this.#lesson && this.nowMs >= this.#lesson.beganMs + this.#sense.giveUpAfterMs) this.#endLesson("no-sample");
      this.#work();
    }
    this.#flush();
  }

  #need(input) {
    if (this.input !== input) throw new FleetError("input", `This fleet does not take ${input}.`);
  }

  /** Deliver the frames that were sent in the last tick, and let each board work. */
  #work() {
    for (const { from, to, frame, kind } of this.#air.splice(0)) {
      for (const { id, radio } of this.boards) {
        if (id === from || !radio || (to !== null && to !== id)) continue;
        this.#emit("receive", { board: id, from, bytes: frame.length, kind });
        this.#running[id].receive(frame);
      }
    }
    this.#running.forEach((board, id) => {
      board.work();
      const light = board.takeLight();
      if (!light) return;
      this.boards[id].light = [light.red, light.green, light.blue];
      this.#emit("light", { board: id, ...light });
    });
  }

  /** Cut or restore a board's radio. The others learn of it at once, as they would from an MQTT broker. */
  setRadio(board, on) {
    if (this.boards[board].radio === on) return;
    this.boards[board].radio = on;
    if (on) {
      this.#running[board].greet();
      return;
    }
    for (const { id } of this.boards.filter((other) => other.id !== board)) {
      this.#running[id].lose(board);
      this.#running[board].lose(id);
    }
  }

  // --- lessons -------------------------------------------------------------------------------------------------------

  /** Begin a lesson, as the button of a starter does. A "lesson" event ends it. */
  teach(board, label) {
    this.#needNoLesson();
    if (!this.boards[board] || !this.classes[label]) throw new FleetError("classes", "There is no such board or class.");
    const untilMs = this.nowMs + this.#sense.labelAfterMs;
    this.#lesson = { board, label, beganMs: this.nowMs, untilMs, isListening: true, isLabelled: false };
    this.#running[board].cue(this.#sense.cueMs);
    this.#emit("listening", { board, label, active: true });
    this.#flush();
  }

  cancelLesson() {
    if (!this.#lesson?.isLabelled) this.#endLesson("cancelled");
    this.#flush();
  }

  /** Remove a board's last lesson from all boards, which can be repeated. A "lesson" event follows. */
  undo(board) {
    this.#needNoLesson();
    this.#running[board].undo();
    this.#running[board].work();
    this.#flush();
  }

  #needNoLesson() {
    if (this.#lesson) throw new FleetError("busy", "A lesson is being recorded. Wait until it ends.");
  }

  #followSoundLesson() {
    const lesson = this.#lesson;
    if (!lesson || lesson.isLabelled) return;
    if (this.nowMs >= lesson.beganMs + this.#sense.cueMs) this.#stopListening();
    if (this.nowMs >= lesson.untilMs && !this.#sense.isAtWindowEnd) this.#label();
  }

  #stopListening() {
    const { board, label, isListening } = this.#lesson;
    this.#lesson.isListening = false;
    if (isListening) this.#emit("listening", { board, label, active: false });
  }

  /** Give the label. The board reports the outcome itself, unless it has no window from that time. */
  #label() {
    const { board, label } = this.#lesson;
    this.#stopListening();
    this.#lesson.isLabelled = true;
    this.#sense.noteLabel();
    const result = this.#running[board].label(label, this.#sense.lastMs);
    if (result !== OK && result !== REFUSED) this.#endLesson("no-sample");
  }

  #endLesson(outcome) {
    if (!this.#lesson) return;
    const { board, label } = this.#lesson;
    const stored = STORED.includes(outcome);
    if (!this.#lesson.isLabelled) this.#running[board].cue(0);
    this.#stopListening();
    this.#lesson = null;
    if (stored) {
      this.#recordings.push({ board, name: this.classes[label].name, ...this.#sense.recording() });
    }
    this.#emit("lesson", { board, label, outcome, other: null, stored });
  }

  #onLesson(board, outcome, label, other) {
    if (STORED.includes(outcome) || REFUSALS.includes(outcome)) {
      this.#endLesson(outcome);
      return;
    }
    if (outcome === "undone") {
      const last = this.#recordings.findLast((one) => one.board === board && one.name === this.classes[label].name);
      this.#recordings = this.#recordings.filter((one) => one !== last);
    }
    this.#emit("lesson", { board, label, outcome, other: outcome === "close" ? other : null, stored: false });
  }

  /** Return the recordings of the present classes. The others are set aside, like their samples. */
  #currentRecordings() {
    return this.#recordings.filter((recording) => this.classes.some(({ name }) => name === recording.name));
  }

  // --- restarts ------------------------------------------------------------------------------------------------------

  /** Give the boards an image with other classes, each `{name, say}`. They keep their lessons by the classes' names.
   *  `pronounce` adds corrections such as `{luna: "L UW N AH"}` to the earlier ones, and an empty text removes one. */
  setClasses(classes, { pronounce = {} } = {}) {
    const merged = () => Object.entries({ ...this.pronounce, ...pronounce }).filter(([, sounds]) => sounds !== "");
    return this.#restart(() => ({ classes, pronounce: Object.fromEntries(merged()) }), () => this.#state());
  }

  /** What must be said before each command, if anything. */
  get wakeWord() {
    return this.#description.typing?.wakeWords[0];
  }

  /** Give a class another name. It keeps its lessons and actions, and a wording that was its name follows. */
  rename(oldName, name) {
    const renamed = (text) => (text === oldName ? name : text);
    const getWanted = () => ({
      classes: this.classes.map((one) => (one.name === oldName ? { name, say: one.say.map(renamed) } : one)),
      pronounce: this.pronounce,
      fileNames: renamedFileNames(this.#fileNames, oldName, name),
    });
    return this.#restart(getWanted, () => ({
      flashes: this.#running.map((board) => renamedFlash(board.flash, oldName, name)),
      recordings: this.#recordings.map((recording) => ({ ...recording, name: renamed(recording.name) })),
    }));
  }

  /** Delete all lessons and recordings. */
  reset() {
    const flashes = this.boards.map(() => erasedFlash(this.#description.flashBytes));
    return this.#restart(() => this, () => ({ flashes, recordings: [] }));
  }

  /** Return the classes, the boards' flash and the recordings as a Uint8Array. */
  save() {
    return packSaved(this.#description, this.#state());
  }

  /** Go back to what `save` returned. Return the names of the saved classes that an edited fleet file has displaced. */
  async restore(saved) {
    const state = unpackSaved(this.#description, saved);
    await this.#restart(() => state, () => state);
    return state.displaced;
  }

  /** Return `{name, bytes}` of a ZIP file with the recordings as a trace folder, and a fleet file that starts with them. */
  async download() {
    const { packDownload } = await import("./download.js");
    const recordings = this.#currentRecordings();
    const saved = packSaved(this.#description, { ...this.#state(), recordings });
    return packDownload(withFileNames(this.#description, this.#fileNames), this, recordings, BOARDS, saved);
  }

  /** Like `restore`, but from what `download` returned. */
  async upload({ name, bytes }) {
    const { savedIn } = await import("./download.js");
    return this.restore(savedIn(name, bytes));
  }

  #state() {
    const flashes = this.#running.map((board) => board.flash);
    const { classes, pronounce } = this;
    return { classes, pronounce, fileNames: this.#fileNames, flashes, recordings: this.#recordings };
  }

  /** Replace the boards, one restart after the other. The old ones run on while the new ones are being prepared, so the
   *  state is only asked for at the last moment. After an error nothing has changed. */
  #restart(getWanted, getState) {
    const restart = this.#restarts.then(async () => {
      const edition = await this.#prepare(getWanted());
      const running = await Promise.all(this.boards.map(() => Board.create(this.#module)));
      this.#switchOver(running, edition, getState());
    });
    this.#restarts = restart.catch(() => {});
    return restart;
  }

  /** Check the wanted `classes` and `pronounce`, and return them together with their image. */
  async #prepare(wanted) {
    const classes = checkedClasses(this.#description, wanted.classes);
    const fileNames = wanted.fileNames ?? this.#fileNames;
    let typed = { rows: [], notes: [], corrections: {} };
    if (this.wakeWord || classes.some(({ say }) => say.length > 0)) {
      this.#commands ??= await Commands.load(this.#description.typing, this.#readFile);
      typed = this.#commands.interpret(classes, wanted.pronounce);
    }
    return {
      classes: classes.map((one, label) => ({ ...one, pronounced: [], warnings: [], ...typed.notes[label] })),
      pronounce: typed.corrections,
      fileNames,
      image: withClasses(this.#fileImage, withFileNames(this.#description, fileNames), classes, typed.rows, typed.rules),
    };
  }

  #switchOver(running, { classes, pronounce, fileNames, image }, { flashes, recordings }) {
    const stores = running.map(() => new Map());
    const pins = running.map(() => []);
    running.forEach((board, id) => {
      const nonce = crypto.getRandomValues(new Uint8Array(this.#description.nonceBytes));
      board.start({ id, key: this.#key, nonce, image, flash: flashes[id] }, this.#hostOf(id, stores[id], pins[id]));
    });
    this.#endLesson("cancelled");
    if (this.input === "sound") this.#sense.pause();
    this.#running = running;
    this.#stores = stores;
    this.#recordings = recordings;
    this.#air = [];
    this.#hasChanged = true;
    this.classes = classes;
    this.pronounce = pronounce;
    this.image = image;
    this.#fileNames = fileNames;
    const description = withFileNames(this.#description, fileNames);
    this.givenClasses = givenClasses(this.#fileImage, description);
    const outputs = actionsFor(description, classes);
    this.sharesOutputs = outputs.some(({ isShared }) => isShared);
    this.actions = outputs.flatMap(({ pin, effects }) =>
      effects.map((effect) => ({ ...effect, pin })),
    );
    for (const board of this.boards) {
      board.pins = pins[board.id];
      this.#onTroubles(board.id, 0);
    }
    this.#work();
    this.#flush();
  }

  // --- what the boards report ----------------------------------------------------------------------------------------

  #hostOf(board, store, pins) {
    return {
      nowMs: () => this.nowMs,
      log: (text) => this.#emit("log", { board, text }),
      send: (to, frame, hasSample) => this.#onSend(board, to < 0 ? null : to, frame, hasSample ? "lesson" : "other"),
      guess: (label, probability, distance, likeliest, event) => {
        this.#emit("guess", { board, label: label === UNKNOWN ? null : label, likeliest, probability, distance });
        if (event !== UNKNOWN) this.#emit("event", { board, label: event });
      },
      lesson: (outcome, label, other) => this.#onLesson(board, this.#description.outcomes[outcome], label, other),
      sample: (place, label) => store.set(place, label),
      pin: (pin, isOn) => this.#onPin(board, pins, pin, Boolean(isOn)),
      troubles: (bits) => this.#onTroubles(board, bits),
      flashChanged: () => (this.#hasChanged = true),
    };
  }

  #onSend(from, to, frame, kind) {
    const lost = !this.boards[from].radio;
    this.#emit("send", { board: from, to, bytes: frame.length, kind, lost });
    if (!lost) this.#air.push({ from, to, frame, kind });
  }

  #onPin(board, pins, pin, level) {
    if (!pins.some((output) => output.pin === pin)) pins.push({ pin, level: null });
    const output = pins.find((one) => one.pin === pin);
    if (output.level !== level) this.#emit("pin", { board, pin, level });
    output.level = level;
  }

  #onTroubles(board, bits) {
    const known = this.#description.troubles;
    const troubles = Object.keys(known).filter((name) => bits & known[name]);
    if (String(troubles) === String(this.boards[board].troubles)) return;
    this.boards[board].troubles = troubles;
    this.#emit("status", { board, troubles });
  }

  #countSamples(board) {
    const counts = this.classes.map(() => 0);
    for (const label of this.#stores[board.id].values()) if (label !== UNKNOWN) ++counts[label];
    board.canUndo = this.#currentRecordings().some((recording) => recording.board === board.id);
    if (String(counts) === String(board.samples)) return;
    board.samples = counts;
    this.#emit("samples", { board: board.id, counts });
  }

  #emit(type, detail) {
    this.#events.push([type, { ...detail, atMs: this.nowMs }]);
  }

  /** Call the listeners. This happens outside the firmware's calls, which must not be entered twice. */
  #flush() {
    if (this.#hasChanged) {
      this.#hasChanged = false;
      for (const board of this.boards) this.#countSamples(board);
      this.#emit("change", {});
    }
    while (this.#events.length > 0) {
      const [type, detail] = this.#events.shift();
      for (const listener of this.#listeners.get(type) ?? []) listener(detail);
    }
  }
}

// Show each board with its LED, its answer, its pins, its lessons and its radio switch.

import { Air } from "./air.js";
import { lessonsMissing, lessonsOf } from "./counts.js";
import { byId, classColor, counted, element, fromTemplate, setText } from "./dom.js";

const ANSWER_MS = 2500; // How long a recognized word stays on display.
const TROUBLES = { clipped: "too loud", dark: "too dark", full: "store is full", "new-light": "teach this light", blocked: "unknown view" };

class BoardView {
  #fleet;
  #id;
  #figure = fromTemplate("board");
  #answer = null; // A class, or null.
  #answerTimer = null;
  #restingText = "";
  #drawnPins = "";

  constructor(fleet, id, drawing, onRadio) {
    this.#fleet = fleet;
    this.#id = id;
    this.#figure.prepend(drawing.cloneNode(true));
    this.#figure.setAttribute("aria-label", `Board ${id}`);
    this.#part("name").textContent = `Board ${id}`;
    const radio = this.#part("radio input");
    radio.setAttribute("aria-label", `Radio of board ${id}`);
    radio.onchange = () => onRadio(id, radio.checked);
    byId("boards").append(this.#figure);
  }

  draw(teacher, isSensing) {
    const board = this.#fleet.boards[this.#id];
    const missing = board.radio ? 0 : lessonsMissing(this.#fleet, board);
    const held = counted(lessonsOf(this.#fleet, board), "lesson");
    this.#figure.classList.toggle("teaching", teacher === this.#id);
    this.#figure.classList.toggle("cut", !board.radio);
    this.#figure.classList.toggle("behind", missing > 0);
    this.#part("radio input").checked = board.radio;
    setText(this.#part("role"), this.#role(board, teacher));
    setText(this.#part("held"), missing ? `${held}, missed ${missing}` : held);
    const trouble = board.troubles.map((name) => TROUBLES[name]).find(Boolean);
    const activity = this.#fleet.input === "sound" ? "listening" : "unknown";
    this.#restingText = isSensing ? (trouble ?? activity) : "waiting";
    if (!this.#fleet.hears(this.#id)) this.#restingText = "far away";
    if (!isSensing) this.#answer = null;
    this.#drawAnswer();
    this.drawLight();
    this.drawPins();
  }

  /** Show a class, or null for none. With `forMs`, the answer disappears by itself. */
  answer(label, forMs) {
    clearTimeout(this.#answerTimer);
    this.#answer = label;
    this.#drawAnswer();
    if (forMs) this.#answerTimer = setTimeout(() => this.answer(null), forMs);
  }

  drawLight() {
    const light = this.#fleet.boards[this.#id].light;
    const brightest = Math.max(...light);
    this.#figure.classList.toggle("lit", brightest > 0);
    // A dimmed LED still looks bright, whereas the same numbers on a screen would be almost black.
    if (brightest) this.#figure.style.setProperty("--led", `rgb(${light.map((value) => (255 * value) / brightest).join(" ")})`);
  }

  drawPins() {
    const outputs = this.#fleet.boards[this.#id].pins;
    if (JSON.stringify(outputs) === this.#drawnPins) return;
    this.#drawnPins = JSON.stringify(outputs);
    const pins = outputs.map(({ pin, level }) => {
      const lamp = fromTemplate("pin");
      lamp.classList.toggle("on", level);
      lamp.querySelector("span").textContent = `pin ${pin} ${level ? "on" : "off"}`;
      return lamp;
    });
    this.#part("pins").replaceChildren(...pins);
  }

  #role(board, teacher) {
    if (teacher === this.#id) return "taught by you";
    return board.radio ? "learns by radio" : "cut off";
  }

  #drawAnswer() {
    const name = this.#fleet.classes[this.#answer]?.name;
    const shown = this.#part("answer");
    shown.classList.toggle("sure", name !== undefined);
    if (name !== undefined) shown.style.setProperty("--class", classColor(this.#answer));
    setText(shown, name ?? this.#restingText);
  }

  #part(name) {
    return this.#figure.querySelector(`figcaption .${name}`);
  }
}

/** Let the visitor choose which board hears, as if the boards stood in different rooms. */
export function offerListeners(fleet, redraw) {
  const choice = byId("listener");
  choice.append(...fleet.boards.map(({ id }) => element("option", { value: id, textContent: `board ${id} only` })));
  choice.parentElement.hidden = fleet.input !== "sound";
  choice.onchange = () => {
    fleet.listener = choice.value === "" ? null : Number(choice.value);
    redraw();
  };
}

/** Build the boards from the drawing's SVG element, and return a function that brings them up to date. */
export function showBoards(fleet, drawing, onRadio) {
  byId("boards").style.setProperty("--boards", fleet.boards.length);
  const air = new Air(fleet, byId("boards").querySelector(".air"));
  const views = fleet.boards.map(({ id }) => new BoardView(fleet, id, drawing, onRadio));
  fleet.on("light", ({ board }) => views[board].drawLight());
  fleet.on("pin", ({ board }) => views[board].drawPins());
  if (fleet.input === "sound") {
    fleet.on("event", ({ board, label }) => views[board].answer(label, ANSWER_MS));
  } else {
    fleet.on("guess", ({ board, label }) => views[board].answer(label));
  }
  return (teacher, isSensing) => {
    air.draw();
    for (const view of views) view.draw(teacher, isSensing);
  };
}

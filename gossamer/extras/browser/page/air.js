// Draw the radio links between the boards, and the lessons that travel along them.

import { classColor, element } from "./dom.js";

const FLIGHT_MS = 1200; // As long as the animation in boards.css.

function link(from, to, className) {
  const made = element("div", { className });
  made.style.setProperty("--from", from);
  made.style.setProperty("--to", to);
  return made;
}

export class Air {
  #fleet;
  #container;
  #links = [];
  #flights = new Set();
  #label = 0; // The class of the newest lesson, which gives the flights their colour.

  constructor(fleet, container) {
    this.#fleet = fleet;
    this.#container = container;
    for (const from of fleet.boards) {
      for (const to of fleet.boards.slice(from.id + 1)) {
        const drawn = container.appendChild(link(from.id, to.id, "link"));
        this.#links.push({ ends: [from.id, to.id], drawn });
      }
    }
    fleet.on("listening", ({ label }) => (this.#label = label));
    fleet.on("receive", ({ from, board, kind }) => {
      if (kind === "lesson") this.#fly(from, board);
    });
  }

  /** Remove the links of the boards whose radio is off. */
  draw() {
    for (const { ends, drawn } of this.#links) {
      drawn.classList.toggle("broken", ends.some((id) => !this.#fleet.boards[id].radio));
    }
  }

  /** Show one flight, however many frames a board sends during it. */
  #fly(from, to) {
    const way = `${from} ${to}`;
    if (this.#flights.has(way)) return;
    this.#flights.add(way);
    const flight = link(from, to, "link travels moves");
    flight.style.color = classColor(this.#label);
    flight.append(element("i"));
    this.#container.append(flight);
    setTimeout(() => {
      flight.remove();
      this.#flights.delete(way);
    }, FLIGHT_MS);
  }
}

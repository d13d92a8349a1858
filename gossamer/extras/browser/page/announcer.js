// Tell screen readers what the boards recognized. Spoken commands go by their numbers, because the boards would
// hear the screen reader say a name, and recognize it again without end.

import { byId } from "./dom.js";

const GATHER_MS = 300;

export function announce(text) {
  byId("announcer").replaceChildren(text); // A new node makes screen readers repeat an equal text.
}

export function announceEvents(fleet) {
  const boardsByLabel = new Map();
  const flush = (label) => {
    const boards = [...boardsByLabel.get(label)].sort();
    boardsByLabel.delete(label);
    const what = fleet.input === "sound" ? `command ${label + 1}` : fleet.classes[label]?.name;
    announce(`${boards.length > 1 ? "Boards" : "Board"} ${boards.join(", ")} recognized ${what}.`);
  };
  fleet.on("event", ({ board, label }) => {
    if (!boardsByLabel.has(label)) {
      boardsByLabel.set(label, new Set());
      setTimeout(flush, GATHER_MS, label);
    }
    boardsByLabel.get(label).add(board);
  });
}

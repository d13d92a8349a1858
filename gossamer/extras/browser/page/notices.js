// Messages about things that went wrong. Each topic has at most one message at a time.

import { byId, fromTemplate } from "./dom.js";

const shown = new Map();

/** Show a message until it is withdrawn or dismissed. `action` is an optional button, as {text, run}. */
export function notify(topic, text, action) {
  withdraw(topic);
  const notice = fromTemplate("notice");
  notice.dataset.topic = topic;
  notice.querySelector("p").textContent = text;
  notice.querySelector(".remove").onclick = () => withdraw(topic);
  if (action) {
    Object.assign(notice.querySelector(".act"), { hidden: false, textContent: action.text, onclick: action.run });
  }
  shown.set(topic, notice);
  byId("notices").append(notice);
}

export function withdraw(topic) {
  shown.get(topic)?.remove();
  shown.delete(topic);
}

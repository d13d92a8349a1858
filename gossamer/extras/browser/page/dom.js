// Small helpers for the document. Names and messages only ever enter it as text, never as markup.

const CLASS_COLORS = 6; // colors.css has --c0 to --c5.

export const byId = (id) => document.getElementById(id);

/** Return a new copy of the element in a <template>. */
export const fromTemplate = (id) => byId(id).content.firstElementChild.cloneNode(true);

/** Return a new element with these properties. */
export const element = (tag, properties = {}) => Object.assign(document.createElement(tag), properties);

/** Set an element's text. An unchanged text is left alone, which spares the layout and screen readers. */
export function setText(target, text) {
  if (target.textContent !== text) target.textContent = text;
}

/** Mark a button as unavailable. Unlike `disabled`, this lets it keep the keyboard's focus. */
export function setAvailable(button, isAvailable) {
  button.setAttribute("aria-disabled", String(!isAvailable));
}

export const classColor = (label) => `var(--c${label % CLASS_COLORS})`;

export const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

export const quoted = (name) => `“${name}”`;

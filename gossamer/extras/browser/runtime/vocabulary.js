// Find the usual wordings and the rivals of typed commands, as phrases.py and vocabulary.py in gossamer/extras/typed do.

/**
 * @typedef {{label: number, text: string, phrase: string[]}} Wording
 * @typedef {{forms: Record<string, string[]>, opposites: string[][], noThings: string[], thingWordsMax: number,
 *   variantsMax: number, rivalsMax: number}} Grammar
 */

export const NO_CLASS = -1; // The label of a wake word or a rival.

/** @param {string[]} phrase */
function withoutArticle(phrase) {
  return phrase.filter((word) => word !== "the").join(" ");
}

/**
 * Return the usual wordings of a phrase and a key for its meaning, or null if it has none of the usual forms.
 * @param {Grammar} grammar
 * @param {string[]} phrase
 */
export function meaningOf(grammar, phrase) {
  const action = phrase.find((word) => Object.hasOwn(grammar.forms, word));
  const thing = phrase.filter((word) => word !== "the" && !grammar.noThings.includes(word));
  if (!action || thing.length === 0 || thing.length > grammar.thingWordsMax) return null;
  const phrases = grammar.forms[action].map((form) =>
    form.split(" ").flatMap((part) => ({ ACTION: [action], THING: thing })[part] ?? [part]),
  );
  if (!phrases.map(withoutArticle).includes(withoutArticle(phrase))) return null;
  return { key: [action, ...thing].join(" ").replace(/s$/, ""), phrases };
}

/**
 * Return a wording of another class that means the same, if there is one.
 * @param {Grammar} grammar
 * @param {Wording} wording
 * @param {Wording[]} all
 */
export function sameMeaning(grammar, wording, all) {
  const key = meaningOf(grammar, wording.phrase)?.key;
  return all.find((other) => key && other.label !== wording.label && meaningOf(grammar, other.phrase)?.key === key);
}

/**
 * @param {Grammar} grammar
 * @param {string[]} phrase
 */
function oppositesOf(grammar, phrase) {
  return phrase.flatMap((word, at) => {
    const others = grammar.opposites.filter((group) => group.includes(word)).flat();
    return others
      .filter((other) => other !== word)
      .map((other) => [...phrase.slice(0, at), other, ...phrase.slice(at + 1)]);
  });
}

/**
 * Return the typed wordings followed by their variants, and the rivals of them all.
 * @param {Grammar} grammar
 * @param {Wording[]} typed
 * @param {(label: number, phrase: string[]) => Wording[]} speak Returns one wording, or none if its sound is taken.
 */
export function withVariants(grammar, typed, speak) {
  const contested = new Set(typed.filter((one) => sameMeaning(grammar, one, typed)).map(({ label }) => label));
  const commands = typed
    .filter(({ label }) => !contested.has(label))
    .map(({ label, phrase }) => ({ label, phrases: meaningOf(grammar, phrase)?.phrases ?? [] }));
  const wordings = [...typed];
  for (let form = 0; commands.some(({ phrases }) => phrases[form]); form++) {
    const variants = commands.flatMap(({ label, phrases }) => (phrases[form] ? speak(label, phrases[form]) : []));
    if (wordings.length + variants.length <= grammar.variantsMax) wordings.push(...variants);
  }
  const rivals = wordings
    .flatMap(({ phrase }) => oppositesOf(grammar, phrase))
    .flatMap((phrase) => speak(NO_CLASS, phrase));
  return { wordings, rivals: rivals.slice(0, grammar.rivalsMax) };
}

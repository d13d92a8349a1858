// Turn the wordings of classes into prototypes and warnings, by the rules of commands.py and advice.py in gossamer/extras/typed.
import { FleetError } from "./errors.js";
import { CommandEncoder, Letters, TypedError, pronounce } from "./typed.js";
import { NO_CLASS, sameMeaning, withVariants } from "./vocabulary.js";

function featuresOf({ prototype }) {
  return Uint8Array.from(prototype, (value) => 128 + value);
}

function cosine(a, b) {
  return a.reduce((sum, value, at) => sum + value * b[at], 0) / (Math.hypot(...a) * Math.hypot(...b));
}

/** Run a step of typed.js, and turn its refusal into a sentence. */
function explained(step) {
  try {
    return step();
  } catch (cause) {
    if (!(cause instanceof TypedError)) throw cause;
    throw new FleetError("wording", `${cause.message[0].toUpperCase()}${cause.message.slice(1)}.`, { cause });
  }
}

export class Commands {
  #letters;
  #encoder;
  #limits;

  /** `limits` is `typing` of fleet.json, and `readFile` returns the bytes of a file beside that. Throws FleetError. */
  static async load(limits, readFile) {
    const [letters, encoder] = await Promise.all([limits.lettersFile, limits.encoderFile].map(readFile));
    const commands = new Commands();
    try {
      commands.#letters = new Letters(letters);
      commands.#encoder = new CommandEncoder(encoder);
    } catch (cause) {
      throw new FleetError("load", "The files for typed commands are damaged. Reload the page.", { cause });
    }
    commands.#limits = limits;
    return commands;
  }

  /** Return `rows` for the block GIVEN, `rules` for the block COMMANDS, `notes` with `pronounced` and `warnings` per
   *  class, and the `corrections` that some wording uses. Throws FleetError. */
  interpret(classes, given) {
    const corrections = this.#normalized(given);
    const said = classes.flatMap(({ say }, label) => say.map((text) => this.#wording(label, text, corrections)));
    const wordings = this.#distinct(said);
    const wakeWords = this.#limits.wakeWords.map((text) => this.#wording(NO_CLASS, text, corrections));
    for (const wakeWord of wakeWords) this.#checkWakeWord(wakeWord, wordings, classes);
    const vocabulary = this.#vocabulary(wordings, wakeWords);
    const spoken = new Set([...said, ...wakeWords].flatMap(({ phrase }) => phrase));
    const notes = classes.map((_, label) => ({
      pronounced: this.#pronounced(wordings.filter((wording) => wording.label === label), corrections),
      warnings: wordings.filter((wording) => wording.label === label).flatMap((one) => this.#warnings(one, [...wordings, ...wakeWords])),
    }));
    return {
      rows: vocabulary.wordings.map((one) => ({ label: one.label, features: featuresOf(one) })).sort((a, b) => a.label - b.label),
      rules: {
        margin: wordings.length > 0 ? this.#limits.margin : 0,
        rivals: vocabulary.rivals.map(featuresOf),
        wakeWords: wakeWords.map(featuresOf),
      },
      notes,
      corrections: Object.fromEntries(Object.entries(corrections).filter(([word]) => spoken.has(word) || spoken.has(`${word}'s`))),
    };
  }

  /** Check the corrections, and spell their words as they are spelled in a wording that has been read aloud. */
  #normalized(corrections) {
    const entries = Object.entries(corrections).map(([word, sounds]) => {
      const [{ text, phonemes }] = explained(() => pronounce(word, { [word]: sounds }, this.#letters));
      return [text, phonemes.join(" ")];
    });
    return Object.fromEntries(entries);
  }

  #wording(label, text, corrections) {
    return explained(() => this.#encoded(label, text, pronounce(text, corrections, this.#letters)));
  }

  #encoded(label, text, words) {
    const phonemes = words.flatMap((word) => word.phonemes);
    const phrase = words.map((word) => word.text);
    return { label, text, words, phrase, phonemes, prototype: this.#encoder.prototype(phonemes) };
  }

  #checkWakeWord(wakeWord, wordings, classes) {
    const isCommand =
      wordings.some(({ phonemes }) => String(phonemes) === String(wakeWord.phonemes)) ||
      sameMeaning(this.#limits.grammar, wakeWord, wordings) ||
      classes.some(({ name, say }) => say.length === 0 && name.toLowerCase() === wakeWord.text.toLowerCase());
    if (isCommand) {
      throw new FleetError("wording", `“${wakeWord.text}” is the wake word, so it cannot be a command. Choose other words.`);
    }
  }

  /** Return all `wordings` that the boards listen for, and their `rivals`. */
  #vocabulary(typed, wakeWords) {
    if (!this.#limits.hasVariants) return { wordings: typed, rivals: [] };
    const sounds = new Set([...typed, ...wakeWords].map(({ phonemes }) => String(phonemes)));
    const known = new Map(typed.flatMap(({ words }) => words).map((word) => [word.text, word]));
    return withVariants(this.#limits.grammar, typed, (label, phrase) => {
      const words = phrase.map((text) => known.get(text) ?? pronounce(text, {}, this.#letters)[0]);
      const sound = String(words.flatMap((word) => word.phonemes));
      if (sounds.has(sound)) return [];
      sounds.add(sound);
      try {
        return [this.#encoded(label, phrase.join(" "), words)];
      } catch (cause) {
        if (!(cause instanceof TypedError)) throw cause;
        return []; // The speech model was trained without one of the phonemes.
      }
    });
  }

  /** Leave out the wordings that repeat the sound of an earlier one. */
  #distinct(wordings) {
    const bySound = new Map();
    for (const wording of wordings) {
      const first = bySound.get(String(wording.phonemes)) ?? wording;
      if (first.label !== wording.label) {
        const what = `“${wording.text}” sounds the same as “${first.text}”, so no board can tell them apart.`;
        throw new FleetError("wording", `${what} Choose other words for one of them.`);
      }
      bySound.set(String(wording.phonemes), first);
    }
    if (bySound.size > this.#limits.wordingsMax) {
      throw new FleetError("wording", `The boards have room for ${this.#limits.wordingsMax} wordings.`);
    }
    return [...bySound.values()];
  }

  #pronounced(wordings, corrections) {
    const words = new Map(wordings.flatMap((wording) => wording.words).map((word) => [word.text, word]));
    return [...words.values()].map(({ text, phonemes, isGuessed }) => ({
      word: text,
      sounds: phonemes.join(" "),
      guessed: isGuessed,
      corrected: Object.hasOwn(corrections, text),
    }));
  }

  #warnings(wording, all) {
    const problem = this.#problem(wording);
    const warnings = all
      .filter((other) => other.label !== wording.label && cosine(wording.prototype, other.prototype) > this.#limits.closestCosine)
      .map((other) => `“${wording.text}” sounds so much like “${other.text}” that boards will confuse them. Reword one.`);
    const same = this.#limits.hasVariants && sameMeaning(this.#limits.grammar, wording, all);
    if (same) warnings.push(`“${wording.text}” is a wording of “${same.text}”, so neither gets other wordings. Remove or reword one.`);
    return problem ? [`“${wording.text}” ${problem}`, ...warnings] : warnings;
  }

  #problem({ words, phonemes }) {
    const { longestS, shortestPhonemes, commonWords } = this.#limits;
    if (this.#encoder.seconds(phonemes) > longestS) return "takes too long to say, so boards will miss it. Shorten it.";
    if (phonemes.length < shortestPhonemes) return "is so short that it will be missed, or heard in other sounds. Add a word.";
    if (words.every(({ text }) => commonWords.includes(text))) {
      return "is common in talk, so it will raise false alarms. Add a rarer word.";
    }
    return null;
  }
}

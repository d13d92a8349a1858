// Turns a typed command into phonemes, and the phonemes into a prototype for a speech model.
//
// This is a port of gossamer/extras/typed, whose modules describe the methods and the files. Both give the same words,
// messages and numbers (tests/typed/test_javascript.py). All arithmetic is in integers that a double holds exactly.
//
//   const letters = new Letters(lettersBytes); // of english.letters
//   const encoder = new CommandEncoder(encoderBytes); // of english_3.text
//   const words = pronounce("lamp 2 on", {}, letters); // [{ text, phonemes, isGuessed }, ...]
//   const prototype = encoder.prototype(words.flatMap((word) => word.phonemes)); // an Int8Array
import { crc32 } from "./bytes.js";

/** A reason why a command cannot be typed: `what` is wrong, and `fix` says what to do. */
export class TypedError extends Error {
  constructor(what, fix) {
    super(`${what}; ${fix}`);
    this.what = what;
    this.fix = fix;
  }
}

/** A wording or a correction that cannot be pronounced. */
export class WordingError extends TypedError {}

/** A text encoder that is damaged. */
export class EncoderError extends TypedError {}

export const PHONEMES = Object.freeze(
  "AA AE AH AO AW AY B CH D DH EH ER EY F G HH IH IY JH K L M N NG OW OY P R S SH T TH UH UW V W Y Z ZH".split(" "),
);

// Reading aloud (reading.py)

const allTo = (signs, replacement) => [...signs].map((sign) => [sign, replacement]);
const PLAIN = new Map([
  ...[..."ßæÆœŒøØłŁđĐðþı"].map((sign, at) => [sign, "ss ae Ae oe Oe o O l L d D th th i".split(" ")[at]]),
  ...allTo("‘’ʼ`´", "'"),
  ...allTo("‐‑–—−", "-"),
  ...allTo("“”„«»…¡¿·\xa0\u202f\t\n\r", " "),
]);
const SYMBOLS = new Map([
  ["&", "and"],
  ["%", "percent"],
  ["+", "plus"],
  ["@", "at"],
  ["=", "equals"],
  ["#", "number"],
  ["°", "degrees"],
  ["°C", "degrees celsius"],
  ["°F", "degrees fahrenheit"],
]);
const SILENT = " !\"'(),-./:;?[]_{}|*";
const TOKEN = new RegExp(
  [
    /(?<word>[A-Za-z]+(?:'[A-Za-z]+)*)/,
    /(?<fraction>\d+\/\d+)/,
    /(?<hour>\d\d?):(?<minute>[0-5]\d)(?!\d)/,
    /(?<minus>^-)?(?<whole>\d{1,3}(?:,\d{3})+(?!\d)|\d+)(?:\.(?<decimals>\d+)|(?<ordinal>st|nd|rd|th|ST|ND|RD|TH)(?![a-z]))?/,
    /°[CF](?![a-z])|./,
  ]
    .map((part) => part.source)
    .join("|"),
  "gsu",
);
const CAMEL_PART = /[A-Z]{2,}'?s(?![a-z])|[A-Z][A-Z']*(?![a-z])|[A-Z]?[a-z][a-z']*/g;
const SMALL = (
  "zero one two three four five six seven eight nine ten eleven twelve thirteen fourteen fifteen sixteen seventeen" +
  " eighteen nineteen"
).split(" ");
const TENS = "twenty thirty forty fifty sixty seventy eighty ninety".split(" ");
const POWERS = [
  [1000000, "million"],
  [1000, "thousand"],
  [100, "hundred"],
];
const ORDINALS = {
  one: "first",
  two: "second",
  three: "third",
  five: "fifth",
  eight: "eighth",
  nine: "ninth",
  twelve: "twelfth",
};
const DIGITS_MAX = 9;

function plain(text) {
  const signs = text.normalize("NFD").replace(/[\u0300-\u036f]/g, "");
  return [...signs].map((sign) => PLAIN.get(sign) ?? sign).join("");
}

function spoken(chunk) {
  return [...chunk.matchAll(TOKEN)].flatMap(({ 0: token, groups }) => {
    if (groups.word) return [token];
    if (groups.hour) return timeWords(Number(groups.hour), Number(groups.minute));
    if (groups.whole) return numberWords(groups);
    if (SYMBOLS.has(token)) return SYMBOLS.get(token).split(" ");
    if (SILENT.includes(token)) return [];
    throw unreadable(token);
  });
}

function camelParts(word) {
  return word.match(CAMEL_PART).map((part) => part.replace(/'+$/, ""));
}

function unreadable(token) {
  if (/^\p{L}/u.test(token)) {
    const fix = "write the command in Latin letters as it sounds in English, or teach it instead";
    return new WordingError(`"${token}" is not a letter of the English alphabet`, fix);
  }
  const code = token.codePointAt(0).toString(16).toUpperCase().padStart(4, "0");
  const shown = /^[\p{Cc}\p{Cf}\p{Cs}\p{M}\p{Z}]/u.test(token) ? `the character U+${code}` : `"${token}"`;
  return new WordingError(`${shown} cannot be read aloud`, "write it in words, or leave it out");
}

function numberWords({ minus, whole, decimals, ordinal }) {
  const oneByOne = (digits) => [...digits].map((digit) => SMALL[digit]);
  const digits = whole.replaceAll(",", "");
  const words = digits.startsWith("0") || digits.length > DIGITS_MAX ? oneByOne(digits) : cardinal(Number(digits));
  if (ordinal) {
    const last = words.pop();
    words.push(ORDINALS[last] ?? `${last.replace(/y$/, "ie")}th`);
  }
  if (decimals) words.push("point", ...oneByOne(decimals));
  return minus ? ["minus", ...words] : words;
}

function cardinal(number) {
  if (number < SMALL.length) return [SMALL[number]];
  const [power, name] = POWERS.find(([least]) => number >= least) ?? [10];
  const count = Math.floor(number / power);
  const words = name ? [...cardinal(count), name] : [TENS[count - 2]];
  return number % power ? [...words, ...cardinal(number % power)] : words;
}

function timeWords(hour, minute) {
  if (minute === 0) return [...cardinal(hour), "o'clock"];
  if (minute < 10) return [...cardinal(hour), "oh", ...cardinal(minute)];
  return [...cardinal(hour), ...cardinal(minute)];
}

// Letters to sounds (letters.py)

const ALPHABET = "abcdefghijklmnopqrstuvwxyz'";
const QUESTIONS = 27;
const REACH = 8;
const HASHES = 6;

const isVowel = (letter) => "aeiouy".includes(letter);
const viewOf = (bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/** The model that guesses phonemes from letters, from the bytes of english.letters. */
export class Letters {
  #sounds;
  #filter;
  #trees;

  constructor(bytes) {
    const count = 2 + ALPHABET.length;
    const sections = [];
    for (let first = 4 * count; sections.length < count; first += sections.at(-1).length) {
      sections.push(bytes.subarray(first, first + viewOf(bytes).getUint32(4 * sections.length, true)));
    }
    const sounds = new TextDecoder().decode(sections[0]).split(",");
    this.#sounds = sounds.map((sound) => sound.split(" ").filter(Boolean));
    this.#filter = sections[1];
    this.#trees = sections.slice(2);
  }

  knows(word) {
    let state = 0x811c9dc5;
    for (let hash = 0; hash < HASHES; hash++) {
      for (const letter of `${word} `) {
        state = Math.imul(state ^ letter.charCodeAt(0), 0x01000193) >>> 0;
      }
      const bit = Math.floor((state * 8 * this.#filter.length) / 2 ** 32);
      if (!((this.#filter[bit >> 3] >> bit % 8) & 1)) return false;
    }
    return true;
  }

  phonemes(word) {
    const sounds = [];
    for (let at = word.length - 1; at >= 0; at--) {
      sounds.unshift(decide(this.#trees[ALPHABET.indexOf(word[at])], contextOf(word, at, sounds)));
    }
    return sounds.flatMap((sound) => this.#sounds[sound]);
  }
}

function contextOf(word, at, later) {
  const padded = " ".repeat(REACH) + word + " ".repeat(REACH);
  const middle = at + REACH;
  const letters = [...padded.slice(at, middle), ...padded.slice(middle + 1, middle + 1 + REACH)];
  return [
    ...letters.map((letter) => letter.charCodeAt(0)),
    ...letters.slice(REACH - 2, REACH + 3).map((letter) => Number(isVowel(letter))),
    ...[...later, 255, 255, 255].slice(0, 3),
    ...[word.slice(0, at), word.slice(at + 1)].map((part) => Math.min(3, [...part].filter(isVowel).length)),
    Math.min(255, word.length),
  ];
}

function decide(tree, answers) {
  let at = 0;
  while (tree[at] < QUESTIONS) {
    let branchesToSkip = answers[tree[at]] === tree[at + 1] ? 0 : 1;
    at += 2;
    while (branchesToSkip) {
      const isQuestion = tree[at] < QUESTIONS;
      branchesToSkip += isQuestion ? 1 : -1;
      at += isQuestion ? 2 : 1;
    }
  }
  return tree[at] - QUESTIONS;
}

// Pronouncing (pronouncing.py)

const LETTER_NAMES = (
  "EY,B IY,S IY,D IY,IY,EH F,JH IY,EY CH,AY,JH EY,K EY,EH L,EH M,EH N,OW,P IY,K Y UW,AA R,EH S,T IY,Y UW,V IY," +
  "D AH B AH L Y UW,EH K S,W AY,Z IY"
).split(",");
const INITIALISMS = "ac ai av dc esp ev hdmi id ip ir led pc rgb tv usb uv wc".split(" ");
const INITIALS_MAX = 3;
const SIBILANTS = ["S", "Z", "SH", "ZH", "CH", "JH"];
const VOICELESS = ["P", "T", "K", "F", "TH"];

const isUpper = (text) => text === text.toUpperCase();

/**
 * Read a wording aloud, and return its words as { text, phonemes, isGuessed }.
 * `corrections` is an object that maps a word to phonemes such as "L UW N AH". Throws WordingError.
 */
export function pronounce(wording, corrections, letters) {
  const corrected = parsed(corrections);
  const isWhole = (word) => corrected.has(word.toLowerCase()) || letters.knows(word.toLowerCase());
  const tokens = plain(wording)
    .split(" ")
    .flatMap((chunk) => {
      if (corrected.has(chunk.toLowerCase())) return [chunk];
      return spoken(chunk).flatMap((word) => (isWhole(word) ? [word] : camelParts(word)));
    });
  if (!tokens.length) {
    throw new WordingError("the wording has no words", 'write what is said, such as "lights on", or teach it instead');
  }
  return tokens.map((token, at) => {
    if (isArticle(tokens, at) && !corrected.has("a")) return { text: "a", phonemes: ["AH"], isGuessed: false };
    return wordOf(token, corrected, letters);
  });
}

function checkedPhonemes(phonemes, subject) {
  const fix = `write phonemes with spaces between them, such as "L UW N AH", from ${PHONEMES.join(" ")}`;
  if (!phonemes.length) throw new WordingError(`${subject} has no phonemes`, fix);
  for (const phoneme of phonemes) {
    if (!PHONEMES.includes(phoneme)) throw new WordingError(`${subject} has "${phoneme}", which is not a phoneme`, fix);
  }
  return phonemes;
}

function parsed(corrections) {
  const corrected = new Map();
  for (const [word, sounds] of Object.entries(corrections)) {
    const key = plain(word).replace(/^ +| +$/g, "").toLowerCase();
    if (!key || key.includes(" ")) {
      throw new WordingError(`the pronunciation of "${word}" is not for one word`, "give each word its own entry");
    }
    const parts = plain(sounds).split(" ").filter(Boolean);
    const phonemes = parts.map((part) => part.toUpperCase().replace(/[012]+$/, "") || part);
    corrected.set(key, checkedPhonemes(phonemes, `the pronunciation of "${word}"`));
  }
  return corrected;
}

function isArticle(tokens, at) {
  if (tokens[at].toLowerCase() !== "a" || at + 1 === tokens.length || [...tokens[at + 1]].length === 1) return false;
  return tokens[at] === "a" || at === 0 || tokens.every(isUpper);
}

function wordOf(token, corrected, letters) {
  const text = token.toLowerCase();
  if (corrected.has(text)) return { text, phonemes: corrected.get(text), isGuessed: false };
  if (text.length === 1 || INITIALISMS.includes(text)) return { text, phonemes: spelled(text), isGuessed: false };
  const isKnown = letters.knows(text);
  if (text.endsWith("s")) {
    const stem = token.slice(0, -1).replace(/'$/, "");
    const isPossessive = text.endsWith("'s") && (corrected.has(stem.toLowerCase()) || !isKnown);
    const isPlural = token.endsWith("s") && stem.length > 1 && isUpper(stem);
    if (isPossessive || isPlural || ["leds", "tvs"].includes(text)) return withS(text, wordOf(stem, corrected, letters));
  }
  const areInitials = ![...text].some(isVowel) || (isUpper(token) && text.length <= INITIALS_MAX);
  const phonemes = isKnown || !areInitials ? letters.phonemes(text) : [];
  return { text, phonemes: phonemes.length ? phonemes : spelled(text), isGuessed: !isKnown };
}

function spelled(text) {
  return [...text.replaceAll("'", "")].flatMap((letter) => LETTER_NAMES[ALPHABET.indexOf(letter)].split(" "));
}

function withS(text, stem) {
  let ending = ["Z"];
  if (SIBILANTS.includes(stem.phonemes.at(-1))) ending = ["IH", "Z"];
  else if (VOICELESS.includes(stem.phonemes.at(-1))) ending = ["S"];
  return { text, phonemes: [...stem.phonemes, ...ending], isGuessed: stem.isGuessed };
}

// Encoding (encoding.py)

const MAGIC = "GTX1";
const KINDS = PHONEMES.length + 1;
const SLOTS = 9;
const TAPS = 3;
const SLOT_STEPS = 64;
const ONE = 256;
const SHIFT = 20;
const LAYERS = 5;
const LENGTH_AT_0_MS = 230;
const LENGTH_LOST_PER_S = 62;
const LENGTH_MIN = 152;
const LENGTH_MAX = 208;
const WINDOW_MS = 900;
const RETRAIN = "copy the file that `gossamer models speech` wrote together with the model";

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

function positions(durationsMs) {
  const totalMs = sum(durationsMs);
  const spanMs = Math.max(totalMs, Math.floor((totalMs + WINDOW_MS) / 2));
  let elapsedMs = 0;
  return durationsMs.map((durationMs) => {
    const twiceMiddleMs = spanMs - totalMs + 2 * elapsedMs + durationMs;
    elapsedMs += durationMs;
    return Math.floor((twiceMiddleMs * (SLOTS - 1) * SLOT_STEPS) / (2 * spanMs));
  });
}

function rescaled(values, numerator, denominator) {
  return values.map((value) => Math.floor((2 * numerator * value + denominator) / (2 * denominator)));
}

class Layer {
  #view;
  #columns;

  /** `bytes` begins with the layer, which takes `length` of them. */
  constructor(bytes) {
    this.#view = viewOf(bytes);
    this.rows = this.#view.getUint16(0, true);
    this.#columns = this.#view.getUint16(2, true);
    this.length = 4 + this.rows * (8 + this.#columns);
  }

  linear(inputs) {
    return Array.from({ length: this.rows }, (_, row) => {
      const multiplier = this.#view.getInt32(4 + 4 * row, true);
      const bias = this.#view.getInt32(4 + 4 * (this.rows + row), true);
      const first = 4 + 8 * this.rows + row * this.#columns;
      const total = sum(inputs.map((input, column) => input * this.#view.getInt8(first + column)));
      return Math.floor((total * multiplier) / 2 ** SHIFT) + bias;
    });
  }

  rectified(inputs) {
    return this.linear(inputs).map((value) => Math.max(0, value));
  }
}

/** Python's TextEncoder, whose name a browser already uses. `modelCrc` is the CRC-32 of its .tflite file. */
export class CommandEncoder {
  #addedMs;
  #durationsMs;
  #layers = [];

  /** Throws EncoderError. */
  constructor(bytes) {
    const view = viewOf(bytes);
    if (String.fromCharCode(...bytes.subarray(0, 4)) !== MAGIC) {
      throw new EncoderError("the file is not a text encoder that this version of Gossamer knows", RETRAIN);
    }
    if (crc32(bytes.subarray(0, -4)) !== view.getUint32(bytes.length - 4, true)) {
      throw new EncoderError("the text encoder is damaged", RETRAIN);
    }
    this.modelCrc = view.getUint32(4, true);
    this.#addedMs = view.getUint16(8, true);
    this.#durationsMs = new Map(PHONEMES.map((phoneme, at) => [phoneme, view.getUint16(10 + 2 * at, true)]));
    for (let first = 10 + 2 * PHONEMES.length; this.#layers.length < LAYERS; first += this.#layers.at(-1).length) {
      this.#layers.push(new Layer(bytes.subarray(first)));
    }
  }

  /** Return how long it typically takes to say these phonemes as a command. Throws WordingError. */
  seconds(phonemes) {
    return (this.#addedMs + sum(this.#durationsOf(phonemes))) / 1000;
  }

  /** Return the direction of the model's outputs less their zero point, from -127 to 127. Throws WordingError. */
  prototype(phonemes) {
    const [context, sound, stretch, whole, output] = this.#layers;
    const kinds = [0, ...phonemes.map((phoneme) => PHONEMES.indexOf(phoneme) + 1), 0];
    const width = sound.rows;
    const slots = new Array(SLOTS * width).fill(0);
    positions(this.#durationsOf(phonemes)).forEach((place, at) => {
      const neighbours = new Array(3 * KINDS).fill(0);
      for (let side = 0; side < 3; side++) neighbours[side * KINDS + kinds[at + side]] = ONE;
      const slot = Math.floor(place / SLOT_STEPS);
      const share = place % SLOT_STEPS;
      sound.rectified(context.rectified(neighbours)).forEach((value, channel) => {
        slots[slot * width + channel] += Math.floor((value * (SLOT_STEPS - share)) / SLOT_STEPS);
        slots[(slot + 1) * width + channel] += Math.floor((value * share) / SLOT_STEPS);
      });
    });
    const stretches = [];
    for (let first = 0; first + TAPS <= SLOTS; first++) {
      stretches.push(...stretch.rectified(slots.slice(first * width, (first + TAPS) * width)));
    }
    const direction = output.linear(whole.rectified(stretches));
    const peak = Math.max(1, ...direction.map(Math.abs));
    const peaked = rescaled(direction, 127, peak);
    const lost = Math.floor((LENGTH_LOST_PER_S * (this.#addedMs + sum(this.#durationsOf(phonemes)))) / 1000);
    const wanted = Math.min(Math.max(LENGTH_AT_0_MS - lost, LENGTH_MIN), LENGTH_MAX);
    const length = Math.floor(Math.sqrt(sum(peaked.map((value) => value * value))));
    return Int8Array.from(rescaled(peaked, wanted, Math.max(wanted, length)));
  }

  #durationsOf(phonemes) {
    return checkedPhonemes(phonemes, "the command").map((phoneme) => {
      if (!this.#durationsMs.get(phoneme)) {
        const what = `the speech model was trained without the phoneme ${phoneme}`;
        throw new WordingError(what, "choose other words, or teach the command instead");
      }
      return this.#durationsMs.get(phoneme);
    });
  }
}

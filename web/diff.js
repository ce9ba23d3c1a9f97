// Shows how two values differ, line by line.
import {toHex, toJson, toText} from "./bytes.js";
import {el} from "./dom.js";

const CONTEXT_LINES = 2;
const LINES_MAX = 300;
const COLUMNS_MAX = 1000;
// Matching takes time and memory for each pair of lines. Beyond this, all lines count as replaced.
const PAIRS_MAX = 1e6;

/** @typedef {{mark: string, text: string}} Line `mark` is "-", "+" or " " */

/**
 * Splits both values in the same way: as indented JSON, as text, or in hex.
 * @param {(string | null)[]} values
 * @returns {string[][]}
 */
function toLines(values) {
  for (const convert of [toJson, toText]) {
    const texts = values.map(bytes => bytes === null ? undefined : convert(bytes));
    // Indenting hides a change that is only in the white space.
    if (!texts.includes(null) && texts[0] !== texts[1]) return texts.map(text => text?.split("\n") ?? []);
  }
  return values.map(bytes => bytes?.match(/[^]{1,16}/g)?.map(toHex) ?? []);
}

/**
 * Keeps a longest common subsequence, and marks the other lines.
 * @param {string[]} before
 * @param {string[]} after
 * @returns {Line[]}
 */
function markLines(before, after) {
  let first = 0, beforeEnd = before.length, afterEnd = after.length;
  while (first < Math.min(beforeEnd, afterEnd) && before[first] === after[first]) first++;
  for (; first < Math.min(beforeEnd, afterEnd) && before[beforeEnd - 1] === after[afterEnd - 1]; afterEnd--) beforeEnd--;
  const old = before.slice(first, beforeEnd), fresh = after.slice(first, afterEnd), width = fresh.length + 1;
  const matches = old.length * fresh.length <= PAIRS_MAX;
  // For each pair of positions, how many lines the rests have in common.
  const common = new Uint16Array(matches ? (old.length + 1) * width : 0);
  for (let i = old.length - 1; matches && i >= 0; i--) {
    for (let j = fresh.length - 1, at = i * width + j; j >= 0; j--, at--) {
      common[at] = old[i] === fresh[j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
  }
  const lines = before.slice(0, first).map(text => ({mark: " ", text}));
  for (let i = 0, j = 0; i < old.length || j < fresh.length;) {
    if (old[i] === fresh[j]) {
      lines.push({mark: " ", text: old[i++]});
      j++;
    } else if (i < old.length && (!matches || j === fresh.length || common[(i + 1) * width + j] >= common[i * width + j + 1])) {
      lines.push({mark: "-", text: old[i++]});
    } else {
      lines.push({mark: "+", text: fresh[j++]});
    }
  }
  return lines.concat(before.slice(beforeEnd).map(text => ({mark: " ", text})));
}

/**
 * Cuts a long line to the part where it begins to differ from its neighbour.
 * @param {Line[]} lines
 * @param {number} i
 */
function clipped(lines, i) {
  const {mark, text} = lines[i];
  if (text.length <= COLUMNS_MAX) return text;
  const other = lines[mark === "-" ? i + 1 : i - 1]?.text ?? "";
  let same = 0;
  while (same < text.length && text[same] === other[same]) same++;
  const from = Math.max(0, same - COLUMNS_MAX / 10), to = from + COLUMNS_MAX;
  return (from ? "…" : "") + text.slice(from, to) + (to < text.length ? "…" : "");
}

/**
 * @param {string | null} before bytes, or null if the key is absent
 * @param {string | null} after
 * @returns {HTMLElement}
 */
export function differences(before, after) {
  if (before === after) return el("p.muted", "The value is the same.");
  const [old, fresh] = toLines([before, after]);
  const lines = markLines(old, fresh);
  const shown = [];
  let i = 0;
  for (let skips = false; i < lines.length && shown.length < LINES_MAX; i++) {
    const {mark} = lines[i];
    const isNear = lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).some(each => each.mark !== " ");
    if (isNear) shown.push(el(mark === "-" ? ".bad" : mark === "+" ? ".good" : "", `${mark} ${clipped(lines, i)}`));
    else if (!skips) shown.push(el(".muted", "…"));
    skips = !isNear;
  }
  const left = lines.slice(i).filter(each => each.mark !== " ").length;
  return el("pre", {tabIndex: 0}, shown, left > 0 && el(".muted", `… and ${left} more lines that differ`));
}

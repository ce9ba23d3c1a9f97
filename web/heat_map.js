// Draws the traffic of the busiest prefixes in each minute of the last hour.
import {fromBase64, keyText, sizeText} from "./bytes.js";
import {address, el} from "./dom.js";
import {secondText} from "./recent.js";

export const MINUTE_MS = 60_000;
export const MINUTES = 60;
export const MEASURES = new Map([["writes", "Writes"], ["reads", "Reads"], ["written_bytes", "Bytes written"],
  ["read_bytes", "Bytes read"]]);
const ROWS_MAX = 16;
const SHADES = 5;  // as in the style sheet

/** @param {number[]} numbers */
const sum = numbers => numbers.reduce((a, b) => a + b, 0);

/**
 * Returns each prefix with its counts by minute, the busiest first.
 * @param {Record<string, string>[]} traffic
 * @param {string} measure
 * @param {number} first when the first minute began
 */
function countsByPrefix(traffic, measure, first) {
  /** @type {Map<string, number[]>} */
  const rows = new Map();
  for (const each of traffic) {
    const minute = Math.min((Number(each.time_ms) - first) / MINUTE_MS, MINUTES - 1);
    if (minute < 0 || !each[measure]) continue;
    const prefix = fromBase64(each.prefix);
    const counts = rows.get(prefix) ?? Array(MINUTES).fill(0);
    counts[minute] += Number(each[measure]);
    rows.set(prefix, counts);
  }
  return [...rows].sort((a, b) => sum(b[1]) - sum(a[1]));
}

/**
 * @param {Record<string, string>[]} traffic
 * @param {string} measure a key of MEASURES
 * @param {number} last when the present minute began
 */
export function heatMap(traffic, measure, last) {
  const first = last - (MINUTES - 1) * MINUTE_MS;
  const all = countsByPrefix(traffic, measure, first);
  if (!all.length) return el("p.muted", "There were none in the last hour.");
  const rows = all.slice(0, ROWS_MAX);
  const most = Math.max(...rows.flatMap(([, counts]) => counts));
  /** @param {number} count */
  const text = count => measure.endsWith("bytes") ? sizeText(count) : count.toLocaleString("en");
  /** @param {number} minute */
  const clock = minute => secondText(first + minute * MINUTE_MS).slice(11, 16);
  // Each shade is a quarter of the next, because loads differ by orders of magnitude.
  /** @param {number} count */
  const shade = count => count && Math.max(1, SHADES - Math.floor(Math.log2(most / count) / 2));
  // A request counts in one row only, so a row leaves out the longer prefixes that have their own.
  /** @param {string} prefix */
  const label = prefix => keyText(prefix) + (all.some(([other]) => other !== prefix && other.startsWith(prefix)) ? " (the rest)" : "");
  return [
    el(".heat", rows.map(([prefix, counts]) => [
      prefix ? el("a.bytes", {href: address("keys", {prefix})}, label(prefix)) : el("span.muted", "(other keys)"),
      el(".cells", counts.map((count, minute) => el(`.shade${shade(count)}`, {title: `${clock(minute)}: ${text(count)}`}))),
      el("span.total", text(sum(counts)))]),
    el("span"), el(".hours.muted", [0, MINUTES / 2, MINUTES - 1].map(minute => el("span", clock(minute))))),
    el("p.muted", `The strongest shade is up to ${text(most)} a minute, and each weaker one a quarter of that.`,
      all.length > ROWS_MAX && ` These are the busiest ${ROWS_MAX} of ${all.length} prefixes.`)];
}

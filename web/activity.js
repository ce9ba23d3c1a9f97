// Shows who loads the cluster: a heat map of prefixes, the clients, and slow requests.
import {fromBase64, keyText, sizeText} from "./bytes.js";
import {address, el, repeat, report, table, update} from "./dom.js";
import {heatMap, MEASURES, MINUTE_MS, MINUTES} from "./heat_map.js";
import {askRecent, clientText, missingNotes, secondText, startsText} from "./recent.js";

const ROWS_MAX = 20;

/** @param {any} load */
const clientRow = ({client, member, connections = 0, watches = 0, calls = 0, calls_per_second: rate = 0,
  bytes_per_second: bytes = 0}) => [
  el("span.bytes", clientText(client), " ", el("span.muted", client.program?.split(" ")[0])), member, connections,
  watches, rate.toFixed(1), sizeText(Math.round(bytes)), Number(calls).toLocaleString("en")];

/** @param {any} slow */
const slowRow = ({time_ms: time, member, took_ms: took, method, key, client, summary, result}) => [
  secondText(time), member, `${Math.round(took)} ms`,
  el("span.bytes", `${method} ${keyText(fromBase64(key))}`, el(".muted", `from ${clientText(client)}`),
    result !== "ok" && el(".bad", result)),
  el("span.bytes", summary)];

/**
 * @param {string} title
 * @param {string} command that lists all
 * @param {string[]} headings
 * @param {any[][]} rows
 */
const list = (title, command, headings, rows) => el("section.card.stack", el("h2", title),
  rows.length ? table(headings, rows.slice(0, ROWS_MAX)) : el("p.muted", "There are none."),
  rows.length > ROWS_MAX && el("p.muted", el("span.bytes", command), ` lists all ${rows.length}.`));

/**
 * @param {HTMLElement} root
 * @param {AbortSignal} signal
 * @param {Record<string, string>} parameters
 */
export function showActivity(root, signal, {show}) {
  const measure = MEASURES.has(show) ? show : "writes";
  /** @type {Record<string, string>[]} */
  let traffic = [];
  let since = 0;
  /** @type {Map<string, {member: string, time_ms: string}>} */
  const lastStarts = new Map();
  repeat(5000, signal, async (/** @type {AbortSignal} */ round) => {
    const [fresh, {clients}, {slow, starts}] = await Promise.all([
      askRecent("TRAFFIC", round, {since_ms: since}), askRecent("CLIENTS", round), askRecent("SLOW", round)]);
    const minute = fresh.time_ms - fresh.time_ms % MINUTE_MS;
    traffic = traffic.filter(({time_ms: time}) => Number(time) < since && Number(time) > minute - MINUTES * MINUTE_MS)
      .concat(fresh.traffic ?? []);
    if (!fresh.missing) since = minute - MINUTE_MS;  // earlier minutes no longer change
    for (const start of fresh.starts ?? []) lastStarts.set(start.member, start);
    // Slow requests survive a restart, but traffic does not.
    const restarts = [...lastStarts.values()].filter(({member, time_ms: time}) =>
      Number(time) > minute - MINUTES * MINUTE_MS && !starts?.some((/** @type {any} */ each) => each.member === member));
    report(null);
    update(root, missingNotes({missing: fresh.missing, starts}),
      el("section.card.stack",
        el(".row", el("h1.grow", "Prefixes in the last hour"), [...MEASURES].map(([name, title]) =>
          name === measure ? el("b", title) : el("a", {href: address("activity", {show: name})}, title))),
        heatMap(traffic, measure, minute),
        restarts.length > 0 && el("p.muted", "Members count prefixes and clients only since their start: ", startsText(restarts))),
      list("Clients", "raftkvctl clients", ["Client", "Member", "Connections", "Watches", "Calls/s", "Bytes/s", "Calls"],
        (clients ?? []).map(clientRow)),
      list("Slow requests", "raftkvctl slow", ["Time", "Member", "Took", "Request", "Where the time went"],
        (slow ?? []).reverse().map(slowRow)));
  });
}

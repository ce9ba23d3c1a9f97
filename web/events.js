// Shows one timeline of all members.
import {PERMISSION_DENIED} from "./api.js";
import {el, repeat, report, table, update} from "./dom.js";
import {askRecent, missingNotes, secondText} from "./recent.js";

const ROWS_MAX = 500;

/**
 * @param {HTMLElement} root
 * @param {AbortSignal} signal
 */
export function showEvents(root, signal) {
  const content = el(".log.stack");
  root.append(el("section.card.stack", el("h1", "Events of all members"), content));
  let since = "0";
  repeat(3000, signal, async (/** @type {AbortSignal} */ round) => {
    const answer = await askRecent("EVENTS", round, {since_ms: since}).catch(error => {
      throw error.code === PERMISSION_DENIED ? new Error("Only users with the role root may read the events.") : error;
    });
    /** @type {Record<string, string>[]} */
    const events = (answer.events ?? []).slice(-ROWS_MAX);
    if (events.length === ROWS_MAX) since = events[0].time_ms;
    report(null);
    update(content, missingNotes(answer),
      table(["Time", "Member", "Kind", "Event"], events.reverse().map(({time_ms: time, member, kind, level, text}) =>
        [secondText(time), member, el(level === "info" ? "span" : "b.warning", kind), el("span.bytes", text)])),
      since !== "0" && el("p.muted", el("span.bytes", "raftkvctl events"), " lists older ones."));
  });
}

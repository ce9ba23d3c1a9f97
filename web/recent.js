// Asks all members what they remember (proto/activity.proto), for several views.
import {call} from "./api.js";
import {fromText, keyText} from "./bytes.js";
import {el} from "./dom.js";
import {formatMoment} from "./moment.js";

/**
 * @param {string} subject
 * @param {any} signal an AbortSignal
 * @param {object} [more] further fields of the request
 * @returns {Promise<any>}
 */
export const askRecent = (subject, signal, more = {}) => call("raftkv/recent", {subject, ...more}, signal);

/** @param {{member: string, time_ms: string}[]} starts */
export const startsText = starts => starts.map(({member, time_ms: time}) => `${member} at ${secondText(time).slice(11)}`).join(", ");

/** @param {{missing?: {member: string, error: string}[], starts?: {member: string, time_ms: string}[]}} answer */
export const missingNotes = ({missing = [], starts = []}) => [
  missing.map(({member, error}) => el("p.problem", `This lacks what ${member} knows: ${error}`)),
  starts.length > 0 && el("p.muted", "Members remember only requests since their start: ", startsText(starts))];

/** @param {{address?: string, user?: string, certificate?: string}} client */
export function clientText({address = "", user, certificate}) {
  const name = user ?? certificate;
  return name ? `${keyText(fromText(name))}@${address}` : address;
}

/** @param {string | number} time milliseconds since 1970 */
export const secondText = time => formatMoment(Number(time)).slice(0, 19);

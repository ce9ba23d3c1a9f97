// Finds the revision of a time, and the times of revisions.
import {call} from "./api.js";
import {formatMoment} from "./moment.js";

const REVISIONS_PER_CALL = 1000;

export const POINT_EXAMPLES = "42, 14:03, 1h ago";
export const ESTIMATE_NOTE = "The cluster's clocks were wrong around that time, so this revision is an estimate.";

/** @param {string} text */
export const isRevision = text => /^\d+$/.test(text.trim());

/**
 * Has the node read a time, so that the page takes the same forms as the tools.
 * @param {string} text
 * @param {any} signal an AbortSignal
 */
async function parseTime(text, signal) {
  const request = {text, time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone};
  return Number((await call("raftkv/parse-time", request, signal)).time_ms ?? 0);
}

/**
 * Returns the revision or the time that a user has typed, in a form whose meaning does not depend on
 * when and where it is read.
 * @param {string} text
 * @param {any} signal an AbortSignal
 */
export const fixedPoint = async (text, signal) =>
  isRevision(text) ? text.trim() : formatMoment(await parseTime(text, signal));

/**
 * @param {string} text a revision or a time
 * @param {any} signal an AbortSignal
 * @returns {Promise<{revision: number, isEstimate: boolean}>}
 */
export async function findRevision(text, signal) {
  if (isRevision(text)) {
    const revision = Number(text);
    if (revision < 1 || !Number.isSafeInteger(revision)) throw new Error(`There is no revision ${text.trim()}.`);
    return {revision, isEstimate: false};
  }
  const time = await parseTime(text, signal);
  const found = await call("raftkv/at", {time_ms: time}, signal).catch(error => {
    if (error.message.startsWith("raftkv: ")) {
      error.message = `Can't go back to ${formatMoment(time)}: ${error.message.slice("raftkv: ".length)}.`;
    }
    throw error;
  });
  return {revision: Number(found.revision), isEstimate: Boolean(found.is_estimate)};
}

/**
 * Returns when each revision was made, as text that is empty if that is not known.
 * @param {number[]} revisions
 * @param {any} signal an AbortSignal
 * @returns {Promise<string[]>}
 */
export async function timesOf(revisions, signal) {
  const times = [];
  for (let i = 0; i < revisions.length; i += REVISIONS_PER_CALL) {
    times.push(...(await call("raftkv/times", {revisions: revisions.slice(i, i + REVISIONS_PER_CALL)}, signal)).times_ms);
  }
  return times.map(Number).map(time => time ? formatMoment(time) : "");
}

// Shows which sites vote, and how far each standby is behind.
import {el} from "./dom.js";
import {formatSpan} from "./moment.js";

/**
 * @typedef {{id: string, entries?: string, lag_ms?: string, is_heard?: boolean, is_ready?: boolean}} Lag
 * @typedef {{member: {ID: string, site?: string, isLearner?: boolean, is_standby?: boolean},
 *            report?: {standbys?: Lag[]}}} Overview
 */

/**
 * @param {Lag[]} lags what the leader says of a site's standbys
 * @returns {string}
 */
function lagText(lags) {
  if (!lags.length) return "its lag is not known";
  const heard = lags.filter(lag => lag.is_heard);
  if (!heard.length) return "the leader hears none of its members";
  // A takeover begins with the member that has most.
  const least = heard.reduce((a, b) => Number(b.entries ?? 0) < Number(a.entries ?? 0) ? b : a);
  const ms = Number(least.lag_ms ?? 0);
  const time = ms < 10_000 ? `${(ms / 1000).toFixed(1)} s` : formatSpan(ms);
  const ready = lags.filter(lag => lag.is_ready).length;
  return `${time} behind, with ${ready} of ${lags.length} members ready`;
}

/**
 * @param {Overview[]} members
 * @returns {HTMLElement[]} a line for each site
 */
export function describeSites(members) {
  const lags = members.flatMap(each => each.report?.standbys ?? []);
  const names = [...new Set(members.map(each => each.member.site ?? ""))].filter(Boolean).sort();
  return names.map(name => {
    const there = members.map(each => each.member).filter(member => member.site === name);
    if (there.some(member => !member.isLearner)) return el("p.site", `Site ${name} is active.`);
    const own = lags.filter(lag => there.some(member => member.ID === lag.id));
    const isReady = own.length > 0 && own.every(lag => lag.is_ready);
    return el(isReady ? "p.site" : "p.site.problem", `Site ${name} is a standby: ${lagText(own)}.`);
  });
}

// Shows who holds each lock or leads each election, and who waits.
import {call, PERMISSION_DENIED} from "./api.js";
import {fromBase64, fromText, idText, keyText} from "./bytes.js";
import {address, el, field, form, repeat, report, table, update} from "./dom.js";
import {formatSpan} from "./moment.js";
import {askRecent, clientText, secondText} from "./recent.js";

const LEASES_PER_CALL = 1000;

/** @param {string} time */
const ageOf = time => Math.max(0, Date.now() - Number(time));

/** @param {any} claim */
function leaseCell({lease, lease_seconds: seconds = 0, renewed_ms: renewed}) {
  if (lease) return [el("a", {href: address("leases", {id: lease})}, idText(lease)), ` for ${seconds} s`];
  if (!renewed) return "none";
  return [`renewed ${formatSpan(ageOf(renewed))} ago for ${seconds} s`,
    ageOf(renewed) > 1000 * seconds && el("span.bad", " (expired)")];
}

/**
 * @param {any} lock
 * @param {Map<string, string>} clients by lease
 */
function lockRows({name, holder, waiters = [], waiting = 0, held_since_ms: heldSince}, clients) {
  const rows = [holder, ...waiters].map((claim, place) => {
    const exact = place === 0 && heldSince;
    const since = exact || claim.since_ms;
    const who = [claim.identity, clients.get(claim.lease)].filter(Boolean).join(" at ");
    return [
      place === 0 && el("b.bytes", keyText(fromBase64(name))), place === 0 ? el("span.good", "holds") : "waits",
      el("span.bytes", who || keyText(fromBase64(claim.key))),
      since ? `${!exact && claim.is_older ? "before " : ""}${secondText(since)} (${formatSpan(ageOf(since))})`
        : `created at revision ${claim.revision}`,
      leaseCell(claim)];
  });
  return waiting > waiters.length ? [...rows, ["", "", `${waiting - waiters.length} more wait`, "", ""]] : rows;
}

/**
 * @param {string} prefix
 * @param {any} signal an AbortSignal
 */
async function describeLocks(prefix, signal) {
  /** @type {{locks?: any[], more?: boolean}} */
  const {locks = [], more} = await call("raftkv/locks", {prefix: btoa(fromText(prefix))}, signal).catch(error => {
    throw error.code === PERMISSION_DENIED ? new Error("Enter a prefix of which you may read all keys.") : error;
  });
  const leases = [...locks.map(lock => lock.holder), ...locks.flatMap(lock => lock.waiters ?? [])]
    .map(claim => claim.lease).filter(Boolean).slice(0, LEASES_PER_CALL);
  /** @type {{lease_users?: any[]}} */
  const {lease_users: users = []} = leases.length ? await askRecent("LEASE_USERS", signal, {leases}) : {};
  const clients = new Map(users.map(user => [user.lease, clientText(user.client)]));
  return [
    more && el("p.warning", "There are more than these. Enter a longer prefix."),
    locks.length ? table(["Lock", "", "Who", "Since", "Lease"], locks.flatMap(lock => lockRows(lock, clients)))
      : !more && el("p.muted", "No lock is held.")];
}

/**
 * @param {HTMLElement} root
 * @param {AbortSignal} signal
 * @param {Record<string, string>} parameters
 */
export function showLocks(root, signal, {prefix = ""}) {
  const content = el(".stack");
  root.append(el("section.card.stack", el("h1", "Locks and elections"),
    form(".row", (/** @type {object} */ values) => { location.hash = address("locks", values); },
      field("Prefix", {name: "prefix", value: prefix}), el("button", "Show")),
    content));
  repeat(2000, signal, async (/** @type {AbortSignal} */ round) => {
    const start = performance.now();
    update(content, await describeLocks(prefix, round).catch(error => {
      if (!round.aborted) update(content);  // a former holder must not pass for the present one
      throw error;
    }));
    report(null);
    // Each round scans the prefix, which must not keep a large store busy.
    const took = performance.now() - start;
    await new Promise(resolve => setTimeout(resolve, 4 * took));
  });
}

// Finds the writes that put keys back as they were at a revision, and makes them.
import {call, change, PERMISSION_DENIED} from "./api.js";
import {fromBase64, prefixEnd} from "./bytes.js";

export const KEYS_MAX = 10000, MIB_MAX = 50;
const NAMES_PER_PAGE = 1000;
// Few, because each key may bring two values of the largest size.
const KEYS_PER_READ = 16;
// Within a node's default limits of 128 operations and 1.5 MiB.
const KEYS_PER_WRITE = 128, BYTES_PER_WRITE = 1 << 20;
const INVALID_ARGUMENT = 3, NOT_FOUND = 5;

/**
 * @typedef {{name: string, isFolder: boolean}} Target `name` is bytes
 * @typedef {{key: string, mod_revision: string, value?: string, lease?: string}} Version as the gateway gives it
 * @typedef {{key: string, past?: Version, present?: Version, leaseEnded?: boolean, revision: number, newest: number}} Step
 *   `key` is in base64; `past` was read at `revision`, and `present` at `newest`
 * @typedef {{done: number, skipped: {key: string, reason: string}[]}} Outcome
 */

export class TooLarge extends Error {}

/**
 * Returns the mod_revision of each key.
 * @param {Target} target
 * @param {number} revision
 * @param {any} signal an AbortSignal
 * @returns {Promise<Map<string, string>>}
 */
async function readNames({name, isFolder}, revision, signal) {
  const names = new Map();
  for (let from = name || "\0"; ;) {
    const {kvs = [], more} = await call("kv/range", {
      key: btoa(from), range_end: btoa(isFolder ? prefixEnd(name) : ""), revision,
      keys_only: true, skip_count: true, limit: NAMES_PER_PAGE,
    }, signal);
    for (const kv of kvs) names.set(kv.key, kv.mod_revision);
    if (names.size > KEYS_MAX) throw new TooLarge();
    if (!more) return names;
    from = atob(kvs[kvs.length - 1].key) + "\0";
  }
}

/**
 * Says whether a write would change anything. A lease that has ended can't be given back.
 * @param {Step} step
 */
const differs = ({past, present, leaseEnded}) =>
  !past || !present || past.value !== present.value || (!leaseEnded && past.lease !== present.lease);

/**
 * Compares the keys at two revisions. Throws TooLarge beyond KEYS_MAX or MIB_MAX.
 * @param {Target} target
 * @param {number} revision to go back to
 * @param {number} newest
 * @param {any} signal an AbortSignal
 * @returns {Promise<Step[]>} in the order of the keys
 */
export async function planUndo(target, revision, newest, signal) {
  const before = await readNames(target, revision, signal), after = await readNames(target, newest, signal);
  const all = new Set([...before.keys(), ...after.keys()]);
  if (all.size > KEYS_MAX) throw new TooLarge();
  const keys = [...all].filter(key => before.get(key) !== after.get(key)).map(key => atob(key)).sort().map(key => btoa(key));
  /** @type {Step[]} */
  const steps = [];
  let bytes = 0;
  for (let first = 0; first < keys.length; first += KEYS_PER_READ) {
    const page = keys.slice(first, first + KEYS_PER_READ);
    const success = page.flatMap(key => [revision, newest].map(at => ({request_range: {key, revision: at}})));
    const {responses} = await call("kv/txn", {success}, signal);
    for (const [i, key] of page.entries()) {
      const [past, present] = [2 * i, 2 * i + 1].map(at => responses[at].response_range.kvs?.[0]);
      bytes += fromBase64(past?.value).length + fromBase64(present?.value).length;
      steps.push({key, past, present, revision, newest});
    }
    if (bytes > MIB_MAX * 2 ** 20) throw new TooLarge();
  }
  const ended = new Map();
  for (const step of steps) {
    const ID = step.past?.lease;
    if (ID && !ended.has(ID)) ended.set(ID, !(await call("lease/timetolive", {ID}, signal)).grantedTTL);
    step.leaseEnded = ended.get(ID);
  }
  return steps.filter(differs);
}

/**
 * Writes the steps in one transaction. If some of them stand in its way, it finds them by halving.
 * @param {Step[]} steps
 * @param {Outcome} outcome
 * @returns {Promise<void>}
 */
async function write(steps, outcome) {
  const reason = await change("kv/txn", {
    compare: steps.map(({key, present}) => ({key, target: "MOD", mod_revision: present?.mod_revision ?? 0})),
    success: steps.map(({key, past, leaseEnded}) => past
      ? {request_put: {key, value: past.value, lease: leaseEnded ? undefined : past.lease}}
      : {request_delete_range: {key}}),
  }).then(({succeeded}) => succeeded ? "" : "somebody else has changed it meanwhile", error => {
    if (error.code === NOT_FOUND) return "its lease has ended meanwhile";
    if (error.needsLogin || ![INVALID_ARGUMENT, PERMISSION_DENIED].includes(error.code)) throw error;
    return error.message;
  });
  if (!reason) {
    outcome.done += steps.length;
  } else if (steps.length === 1) {
    outcome.skipped.push({key: steps[0].key, reason});
  } else {
    await write(steps.slice(0, steps.length >> 1), outcome);
    await write(steps.slice(steps.length >> 1), outcome);
  }
}

/**
 * Carries out each step whose key is still as it was in the plan.
 * @param {Step[]} steps
 * @param {Outcome} outcome is kept up to date, so that it tells how far things got if this throws
 */
export async function carryOut(steps, outcome) {
  let batch = [], bytes = 0;
  for (const step of steps) {
    // Base64 is a third longer than the bytes, which leaves room for the rest of the request.
    const size = 2 * step.key.length + (step.past?.value?.length ?? 0);
    if (batch.length === KEYS_PER_WRITE || (batch.length && bytes + size > BYTES_PER_WRITE)) {
      await write(batch, outcome);
      batch = [];
      bytes = 0;
    }
    batch.push(step);
    bytes += size;
  }
  if (batch.length) await write(batch, outcome);
}

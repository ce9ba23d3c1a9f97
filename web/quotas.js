// Shows the quotas on prefixes, and how much of each is used.
import {call} from "./api.js";
import {fromBase64, keyText, sizeText} from "./bytes.js";
import {address, el, repeat, table, update} from "./dom.js";
import {formatSpan} from "./moment.js";

/** @type {Record<string, [string, string]>} */
const STATES = {COUNTING: ["muted", "counting"], OPEN: ["good", "ok"], NEARLY_FULL: ["warning", "nearly full"], FULL: ["bad", "full"]};

/** @param {number} count */
const countText = count => count.toLocaleString("en");

/**
 * @param {string | undefined} used is missing while the member counts
 * @param {string | undefined} most is missing if there is no limit
 * @param {(amount: number) => string} text
 */
function share(used, most, text) {
  const amount = used === undefined ? "?" : text(Number(used));
  if (most === undefined) return amount;
  const part = Number(most) > 0 ? Number(used) / Number(most) : 1;
  return [used !== undefined && el("meter", {value: part, low: 0.9, high: 0.99, optimum: 0, ariaHidden: true}),
    `${amount} of ${text(Number(most))}`];
}

/** @param {any} use */
function row({quota, state = "COUNTING", keys, bytes, refused = 0, full_in_seconds: fullIn}) {
  const [color, word] = STATES[state];
  const prefix = fromBase64(quota.prefix);
  return [
    el("a.bytes", {href: address("keys", {prefix})}, prefix ? keyText(prefix) : "all keys"),
    [el(`span.${color}`, word), quota.warn_only && el("span.muted", " (only warns)")],
    share(keys, quota.max_keys, countText), share(bytes, quota.max_bytes, sizeText),
    fullIn === undefined ? "" : formatSpan(1000 * fullIn), countText(Number(refused))];
}

/**
 * Adds a card, which is hidden while there are no quotas.
 * @param {HTMLElement} root
 * @param {AbortSignal} signal
 */
export function showQuotas(root, signal) {
  const card = el("section.card.stack.quotas", {hidden: true});
  root.append(card);
  repeat(2000, signal, async (/** @type {any} */ round) => {
    // Old figures must not pass for present ones. The cluster's own card says why the node does not answer.
    const {quotas = []} = await call("raftkv/quotas", {serializable: true}, round).catch(() => ({}));
    if (round.aborted) return;
    card.hidden = quotas.length === 0;
    update(card, !card.hidden && [el("h2", "Quotas"),
      table(["Prefix", "State", "Keys", "Size", "Full in", "Refused by this node"], quotas.map(row))]);
  });
}

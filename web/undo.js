// The dialog that puts a key or a folder back: it asks for a time, shows what would change, and says what it did.
import {call, OUT_OF_RANGE} from "./api.js";
import {fromBase64, idText, keyText, toHex, toText} from "./bytes.js";
import {changeView} from "./decoded.js";
import {button, el, field, form} from "./dom.js";
import {ESTIMATE_NOTE, findRevision, fixedPoint, isRevision, POINT_EXAMPLES, timesOf} from "./times.js";
import {carryOut, KEYS_MAX, MIB_MAX, planUndo, TooLarge} from "./undo_plan.js";

const ROWS_PER_PAGE = 100;
const OPEN_ROWS = 10;

/**
 * @typedef {import("./undo_plan.js").Target} Target
 * @typedef {import("./undo_plan.js").Step} Step
 * @typedef {import("./undo_plan.js").Outcome} Outcome
 */

/** @param {number} count */
const keysText = count => count === 1 ? "1 key" : `${count} keys`;

/** @param {string} bytes */
function shellWord(bytes) {
  if (/^[\w/.:-]+$/.test(bytes)) return bytes;
  const text = toText(bytes);
  return text === null ? `$'\\x${toHex(bytes).replaceAll(" ", "\\x")}'` : `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * @param {Target} target
 * @param {string} point a revision or a time
 */
function command({name, isFolder}, point) {
  const undo = isFolder ? "raftkvctl undo --prefix" : "raftkvctl undo";
  const at = `${isRevision(point) ? "--rev" : "--at"} ${shellWord(point)}`;
  return name.startsWith("-") ? `${undo} ${at} -- ${shellWord(name)}` : `${undo} ${shellWord(name)} ${at}`;
}

/** @param {Step} step */
function actionText({past, present, leaseEnded}) {
  if (!past) return "created since: delete";
  const action = present ? "changed: put back" : "deleted: put back";
  if (leaseEnded) return `${action}; its lease has ended`;
  if (past.lease) return `${action} with its lease ${idText(past.lease)}`;
  return present?.lease ? `${action} without a lease` : action;
}

/**
 * @param {Step} step
 * @param {boolean} open
 * @returns {HTMLElement}
 */
function stepRow(step, open) {
  const [from, to] = [step.present, step.past].map(kv => kv ? fromBase64(kv.value) : null);
  // Values are compared only when somebody looks at them.
  const fill = () => {
    if (!row.open || row.children.length > 1) return;
    const waiting = row.appendChild(el("p.muted", "Comparing…"));
    changeView(atob(step.key), {bytes: from, revision: step.newest}, {bytes: to, revision: step.revision})
      .then(view => waiting.replaceWith(view), error => waiting.replaceChildren(error.message));
  };
  const row = el("details", {open, ontoggle: fill},
    el("summary", el("span.bytes", keyText(atob(step.key))), " ", el("span.muted", actionText(step))));
  fill();
  return row;
}

/**
 * @param {Step[]} steps
 * @param {number} first
 * @returns {HTMLElement[]}
 */
function stepRows(steps, first) {
  const end = first + ROWS_PER_PAGE;
  const rows = steps.slice(first, end).map((step, i) => stepRow(step, first + i < OPEN_ROWS));
  const more = button(`Show more (${steps.length - end} left)`, () => more.replaceWith(...stepRows(steps, end)));
  return end < steps.length ? [...rows, more] : rows;
}

/**
 * @param {string} text
 * @param {boolean} checked
 * @returns {HTMLElement}
 */
const checkbox = (text, checked) => el("label.check", el("input", {type: "checkbox", checked}), text);

/** @param {HTMLElement} label */
const isTicked = label => Boolean(label.querySelector(":checked"));

/**
 * @param {Target} target
 * @param {string} suggestion the revision to offer; may be empty
 */
export function askUndo(target, suggestion) {
  const title = `Undo changes to ${target.name ? keyText(target.name) : "all keys"}`;
  const closed = new AbortController();
  const dialog = el("dialog.card.wide", {ariaLabel: title, onclose: () => { closed.abort(); dialog.remove(); }});
  const closeButton = (text = "Cancel") => button(text, () => dialog.close());

  /**
   * @param {(values: Record<string, string>) => Promise<void>} submit
   * @param {unknown[]} content
   */
  function show(submit, ...content) {
    dialog.replaceChildren(form(".stack", submit, el("h2", title), content));
    if (!dialog.open) {
      document.body.append(dialog);
      dialog.showModal();
    }
    dialog.querySelector("input[name], .row > button")?.focus();
  }

  /** @param {unknown[]} content */
  const conclude = (...content) => show(async () => {}, content, el(".row", closeButton("Close")));

  /** @param {Step[]} steps */
  async function undo(steps) {
    /** @type {Outcome} */
    const outcome = {done: 0, skipped: []};
    // Closing the dialog does not stop the writes half-way, and it opens again with the outcome.
    show(async () => {}, el("p", {role: "status"}, `Undoing the changes to ${keysText(steps.length)}…`));
    const problem = await carryOut(steps, outcome).catch(error => error.message);
    conclude(
      el(outcome.done === steps.length ? "p.good" : "p.warning", {role: "status"},
        `Undid the changes to ${outcome.done} of ${keysText(steps.length)}.`),
      problem && el("p.problem", `${problem} Undo again to see what is left.`),
      outcome.skipped.length > 0 && [el("p", "These keys were not written:"), el(".steps", outcome.skipped.map(
        ({key, reason}) => el("p", el("span.bytes", keyText(atob(key))), `: ${reason}`)))]);
  }

  /**
   * @param {Step[]} steps
   * @param {unknown} heading
   */
  function preview(steps, heading) {
    const created = steps.filter(step => !step.past).length, ended = steps.filter(step => step.leaseEnded).length;
    const deletes = checkbox(`Delete the ${keysText(created)} created since`, true);
    const revives = checkbox(`Put back the ${keysText(ended)} whose lease has ended, without a lease`, false);
    /** @param {Step} step */
    const isChosen = step => step.past ? !step.leaseEnded || isTicked(revives) : isTicked(deletes);
    const summary = el("p"), list = el(".steps"), confirm = el("button.primary", "Undo");
    function draw() {
      const chosen = steps.filter(isChosen), putBack = chosen.filter(step => step.past).length;
      summary.textContent = `This puts back ${keysText(putBack)} and deletes ${chosen.length - putBack}, as new writes. ` +
        "A key that changes meanwhile is left alone." +
        (ended && !isTicked(revives) ? ` It leaves out ${keysText(ended)} whose lease has ended.` : "");
      list.replaceChildren(...stepRows(chosen, 0));
      confirm.disabled = !chosen.length;
    }
    deletes.onchange = revives.onchange = draw;
    draw();
    show(() => undo(steps.filter(isChosen)), heading, summary, list, created > 0 && deletes, ended > 0 && revives,
      el(".row", closeButton(), confirm));
  }

  /** @param {string} point a revision or a time */
  async function compare(point) {
    const {revision, isEstimate} = await findRevision(point, closed.signal);
    const [time] = await timesOf([revision], closed.signal);
    // Unlike a node's report, this read can't be behind the cluster.
    const {header} = await call("kv/range", {key: btoa(target.name || "\0"), keys_only: true}, /** @type {any} */ (closed.signal));
    const newest = Number(header.revision);
    if (revision > newest) throw new Error(`Revision ${revision} is in the future: the newest is ${newest}.`);
    const steps = await planUndo(target, revision, newest, closed.signal);
    const heading = el("p", `Back to revision ${revision}`, time && `, made ${time}`, ". ",
      isEstimate && el("b.warning", ESTIMATE_NOTE));
    if (steps.length) preview(steps, heading);
    else conclude(heading, el("p", "Everything is as it was then, so there is nothing to undo."));
  }

  /** @param {Record<string, string>} values */
  async function begin(values) {
    const point = await fixedPoint(values.point, closed.signal);
    await compare(point).catch(error => {
      if (error instanceof TooLarge) {
        conclude(el("p", `This page undoes folders of up to ${KEYS_MAX.toLocaleString("en")} keys, and compares up to ` +
          `${MIB_MAX} MiB of values. For more, run:`), el("pre", command(target, point)));
      } else if (error.code === OUT_OF_RANGE) {
        conclude(el("p.problem", error.message),
          el("p", "This page only reaches the history that the cluster still has. If there is a continuous backup, run:"),
          el("pre", command(target, point)));
      } else {
        throw error;
      }
    });
  }

  show(begin,
    field("Back to revision or time", {name: "point", required: true, placeholder: POINT_EXAMPLES, value: suggestion}),
    el("p.muted", "You see what would change before anything is written."),
    el(".row", closeButton(), el("button.primary", "Show changes")));
}

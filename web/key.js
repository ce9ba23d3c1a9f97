// Shows one key with its history, and changes it with compare-and-swap.
import {call, change, OUT_OF_RANGE, revisions, watch} from "./api.js";
import {fromBase64, fromHex, fromText, idText, readable, sizeText, toHex, toJson, toText} from "./bytes.js";
import {differences} from "./diff.js";
import {address, ask, button, el, field, table, update} from "./dom.js";
import {timesOf} from "./times.js";
import {askUndo} from "./undo.js";

const RECENT_VERSIONS = 10;
const VERSIONS_MAX = 200;
const FORMATS = {Text: readable, JSON: bytes => toJson(bytes) ?? "This value is not JSON.", Hex: toHex};

// Carries out `operation` only if the key is still as it was at `mod_revision`; 0 means absent.
async function swap({key, mod_revision}, operation) {
  const {succeeded} = await change("kv/txn", {compare: [{key, target: "MOD", mod_revision}], success: [operation]});
  if (succeeded) return;
  throw new Error(mod_revision
    ? "Somebody else has changed this key meanwhile, so nothing was done. Cancel to see the new value."
    : "This key exists already.");
}

export function createKey(prefix, onCreated) {
  ask("New key", [
    field("Key", {name: "key", required: true, value: toText(prefix) ?? ""}),
    field("Value", {name: "value", rows: 8}, "textarea"),
  ], "Create", async values => {
    const key = btoa(fromText(values.key));
    await swap({key, mod_revision: 0}, {request_put: {key, value: btoa(fromText(values.value))}});
    onCreated(atob(key));
  });
}

function editKey(kv, wantsHex) {
  const bytes = fromBase64(kv.value);
  const text = wantsHex ? null : toText(bytes);
  const parse = text === null ? fromHex : fromText;
  ask(`Edit ${readable(atob(kv.key))}`,
    field(text === null ? "Value in hex" : "Value", {name: "value", rows: 12, value: text ?? toHex(bytes)}, "textarea"),
    "Save", ({value}) => swap(kv, {request_put: {key: kv.key, value: btoa(parse(value)), ignore_lease: true}}));
}

const deleteKey = kv => ask(`Delete ${readable(atob(kv.key))}?`,
  el("p", "Its earlier values stay in the history until that is compacted."),
  "Delete", () => swap(kv, {request_delete_range: {key: kv.key}}));

export class KeyPanel {
  element = el("section.card.stack");
  #place;
  #signal;
  #kv;  // undefined while the key does not exist
  #mayWrite = false;
  #format = null;  // null: whichever fits the value
  #versions = new Map();  // the beginning of each value, by revision; null for a deletion
  #times = new Map();  // as text, by revision
  #searching = false;

  // `place` holds the parameters of the address. Calls end when `signal` is aborted.
  constructor(place, signal) {
    this.#place = place;
    this.#signal = signal;
  }

  async refresh(mayWrite) {
    this.#mayWrite = mayWrite;
    this.#kv = await this.#read(this.#place.revision || 0);
    if (!this.#searching) await this.#readRecentVersions();
    await this.#readTimes();
    this.#draw();
  }

  async #read(revision) {
    return (await call("kv/range", {key: btoa(this.#place.key), revision}, this.#signal)).kvs?.[0];
  }

  #remember({kv, type}) {
    const preview = type === "DELETE" ? null : readable(fromBase64(kv.value)).slice(0, 80);
    this.#versions.set(Number(kv.mod_revision), preview);
    if (this.#versions.size > VERSIONS_MAX) this.#versions.delete(Math.min(...this.#versions.keys()));
  }

  async #readTimes() {
    for (const revision of this.#times.keys()) if (!this.#versions.has(revision)) this.#times.delete(revision);
    const missing = [...this.#versions.keys()].filter(revision => !this.#times.has(revision));
    (await timesOf(missing, this.#signal)).forEach((time, i) => this.#times.set(missing[i], time));
  }

  /** @param {number} revision */
  async #showChange(revision) {
    const valueAt = at => this.#read(at).then(kv => kv ? fromBase64(kv.value) : null);
    const content = await Promise.all([revision - 1, revision].map(valueAt)).then(values => differences(...values), error => {
      if (error.code !== OUT_OF_RANGE) throw error;
      return el("p", "What came before this version has been compacted.");
    });
    const title = `What revision ${revision} changed in ${readable(this.#place.key)}`;
    const dialog = el("dialog.card.wide", {ariaLabel: title, onclose: () => dialog.remove()},
      el(".stack", el("h2", title), content, el(".row", button("Close", () => dialog.close()))));
    document.body.append(dialog);
    dialog.showModal();
  }

  // Steps back from version to version. That is cheap, but ends where the key was last created.
  async #readRecentVersions() {
    if (this.#versions.has(Number(this.#kv?.mod_revision))) return;
    this.#versions.clear();
    for (let kv = this.#kv; kv && this.#versions.size < RECENT_VERSIONS;) {
      this.#remember({kv});
      kv = await this.#read(kv.mod_revision - 1).catch(error => {
        if (error.code !== OUT_OF_RANGE) throw error;
      });
    }
  }

  // Finds deletions and what came before them too. The node reads all history that it has for this.
  async #searchHistory() {
    this.#searching = true;
    try {
      const {oldest} = await revisions(this.#signal);
      const kv = await this.#read(oldest);
      if (kv) this.#remember({kv});
      await this.#readTimes();
      this.#draw();
      for await (const events of watch({key: btoa(this.#place.key), start_revision: oldest + 1}, this.#signal)) {
        events.forEach(event => this.#remember(event));
        await this.#readTimes();
        this.#draw();
      }
    } finally {
      this.#searching = false;
      this.#draw();
    }
  }

  #value(kv) {
    const bytes = fromBase64(kv.value);
    const format = this.#format ?? (toText(bytes) === null ? "Hex" : toJson(bytes) ? "JSON" : "Text");
    const choice = name => el(name === format ? "button.primary" : "button", {
      name, ariaPressed: name === format,
      onclick: () => {
        this.#format = name;
        this.#draw();
        this.element.querySelector(`[name=${name}]`).focus();
      },
    }, name);
    return [
      el("p.muted", `${sizeText(bytes.length)}, version ${kv.version}, created at revision ${kv.create_revision}`,
        kv.lease && [", lease ", el("a", {href: address("leases", {id: kv.lease})}, idText(kv.lease))]),
      el(".row", el(".row.grow", Object.keys(FORMATS).map(choice)),
        this.#mayWrite && !this.#place.revision && [button("Edit", () => editKey(kv, format === "Hex")), button("Delete", () => deleteKey(kv))]),
      el("pre", {tabIndex: 0}, FORMATS[format](bytes))];
  }

  #draw() {
    const undo = revision => askUndo({name: this.#place.key, isFolder: false}, String(revision));
    const rows = [...this.#versions].sort(([a], [b]) => b - a).map(([revision, preview]) => [
      el("a", {href: address("keys", {...this.#place, revision})}, revision),
      el("span.muted", {title: this.#times.get(revision) ?? ""}, this.#times.get(revision)?.slice(0, 19) || "not known"),
      preview === null ? el("i.muted", "deleted") : el("span.bytes", preview),
      [button("Changes", () => this.#showChange(revision)), this.#mayWrite && button("Go back", () => undo(revision))]]);
    update(this.element,
      el("h2", readable(this.#place.key)),
      this.#kv ? this.#value(this.#kv) : el("p.muted", "This key does not exist."),
      el(".row", el("h2.grow", "History"), this.#mayWrite && button("Undo key", () => undo(this.#place.revision)), this.#searching
        ? el("span.muted", `up to ${VERSIONS_MAX} changes, as they are found`)
        : button("Search all history", () => this.#searchHistory())),
      rows.length > 0 && el(".history", table(["Revision", "Time", "Value", ""], rows)));
  }
}

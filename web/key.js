// Shows one key with its history, and changes it with compare-and-swap.
import {call, change, OUT_OF_RANGE, revisions} from "./api.js";
import {counted, fromBase64, fromHex, fromText, idText, keyText, readable, sizeText, toHex, toJson, toText} from "./bytes.js";
import {changeSummary, changeView, decodedValue, isOfKubernetes, yamlLines} from "./decoded.js";
import {address, ask, button, el, field, report, table, update} from "./dom.js";
import {followKey} from "./history.js";
import {timesOf} from "./times.js";
import {askUndo} from "./undo.js";

const RECENT_VERSIONS = 10;
const VERSIONS_MAX = 200;
const PREVIEW_LENGTH = 80;
const FORMATS = {Text: readable, JSON: bytes => toJson(bytes) ?? "This value is not JSON.", Hex: toHex};

/** @param {string} text */
const shortened = text => text.slice(0, PREVIEW_LENGTH) + (text.length > PREVIEW_LENGTH ? "…" : "");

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
  ask(`Edit ${keyText(atob(kv.key))}`,
    field(text === null ? "Value in hex" : "Value", {name: "value", rows: 12, value: text ?? toHex(bytes)}, "textarea"),
    "Save", ({value}) => swap(kv, {request_put: {key: kv.key, value: btoa(parse(value)), ignore_lease: true}}));
}

const deleteKey = kv => ask(`Delete ${keyText(atob(kv.key))}?`,
  el("p", "Its earlier values stay in the history until that is compacted."),
  "Delete", () => swap(kv, {request_delete_range: {key: kv.key}}));

export class KeyPanel {
  element = el("section.card.stack");
  #place;
  #signal;
  #kv;  // undefined while the key does not exist
  #decoded = null;  // what the node makes of its value, if anything
  #showsSecrets = false;
  #summaries = new Map();  // what changed in an object of Kubernetes, by revision; null until it is known
  #mayWrite = false;
  #format = null;  // null: whichever fits the value
  #versions = new Map();  // the beginning of each value, by revision; null for a deletion
  #times = new Map();  // as text, by revision
  #search = null;  // from when all history is searched: {oldest, found, isDone}

  // `place` holds the parameters of the address. Calls end when `signal` is aborted.
  constructor(place, signal) {
    this.#place = place;
    this.#signal = signal;
  }

  async refresh(mayWrite) {
    this.#mayWrite = mayWrite;
    await this.#readValue();
    if (!this.#search) await this.#readRecentVersions();
    await this.#readTimes();
    await this.#readSummaries();
    this.#draw();
  }

  async #readValue() {
    const {key, revision} = this.#place, showsSecrets = this.#showsSecrets;
    const {header, kvs: [kv] = []} = await call("kv/range", {key: btoa(key), revision: revision || 0}, this.#signal);
    // The key's own revision may be compacted.
    const decoded = kv && await decodedValue(key, {bytes: fromBase64(kv.value), revision: revision || header.revision}, showsSecrets);
    if (showsSecrets === this.#showsSecrets) [this.#kv, this.#decoded] = [kv, decoded];
  }

  async #toggleSecrets() {
    this.#showsSecrets = !this.#showsSecrets;
    await this.#readValue();
    this.#draw();
  }

  async #readSummaries() {
    for (const [revision, summary] of this.#summaries) {
      this.#signal.throwIfAborted();
      if (!this.#versions.has(revision)) this.#summaries.delete(revision);
      else if (summary === null) this.#summaries.set(revision, shortened(await changeSummary(this.#place.key, revision)));
    }
  }

  async #read(revision) {
    return (await call("kv/range", {key: btoa(this.#place.key), revision}, this.#signal)).kvs?.[0];
  }

  #remember({kv, type}) {
    const bytes = fromBase64(kv.value), revision = Number(kv.mod_revision), isObject = isOfKubernetes(bytes);
    if (isObject && !this.#summaries.has(revision)) this.#summaries.set(revision, null);
    this.#versions.set(revision, type === "DELETE" ? null : isObject ? "…" : shortened(readable(bytes)));
    if (this.#versions.size > VERSIONS_MAX) this.#versions.delete(Math.min(...this.#versions.keys()));
  }

  async #readTimes() {
    for (const revision of this.#times.keys()) if (!this.#versions.has(revision)) this.#times.delete(revision);
    const missing = [...this.#versions.keys()].filter(revision => !this.#times.has(revision));
    (await timesOf(missing, this.#signal)).forEach((time, i) => this.#times.set(missing[i], time));
  }

  /** @param {number} revision */
  async #showChange(revision) {
    const valueAt = at => this.#read(at).then(kv => ({bytes: kv ? fromBase64(kv.value) : null, revision: at}));
    const compare = sides => changeView(this.#place.key, ...sides, this.#showsSecrets);
    const content = await Promise.all([revision - 1, revision].map(valueAt)).then(compare, error => {
      if (error.code !== OUT_OF_RANGE) throw error;
      return el("p", "What came before this version has been compacted.");
    });
    const title = `What revision ${revision} changed in ${keyText(this.#place.key)}`;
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
    const search = this.#search = {oldest: 1, found: 0, isDone: false};
    let isDrawing = false, isStale = false;
    // Batches may come faster than their times can be read.
    const show = async () => {
      isStale = true;
      if (isDrawing) return;
      for (isDrawing = true; isStale;) {
        isStale = false;
        await this.#readTimes().then(() => this.#readSummaries()).catch(report);
        this.#draw();
      }
      isDrawing = false;
    };
    const take = (events, isComplete) => {
      events.forEach(event => this.#remember(event));
      search.found += events.length;
      search.isDone ||= isComplete;
      show();
    };
    this.#draw();
    try {
      search.oldest = (await revisions(this.#signal)).oldest;
      const kv = await this.#read(search.oldest);
      if (kv) take([{kv}], false);
      await followKey({key: btoa(this.#place.key), start_revision: search.oldest + 1}, this.#signal, take);
    } finally {
      this.#search = null;
      this.#draw();
    }
  }

  #searchState() {
    const {oldest, found, isDone} = this.#search;
    if (!isDone) return `Searching… ${counted(found, "change")} so far.`;
    return `The search is done: ${counted(found, "change")}.` +
      (found > VERSIONS_MAX ? ` These are the newest ${VERSIONS_MAX}.` : "") +
      (oldest > 1 ? ` History before revision ${oldest} is compacted.` : "");
  }

  #value(kv) {
    const bytes = fromBase64(kv.value);
    const formats = this.#decoded ? {Decoded: () => yamlLines(this.#decoded.text), ...FORMATS} : FORMATS;
    const format = this.#format in formats ? this.#format
      : this.#decoded ? "Decoded" : toText(bytes) === null ? "Hex" : toJson(bytes) ? "JSON" : "Text";
    const hasSecrets = format === "Decoded" && (this.#showsSecrets || this.#decoded.hides_secrets);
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
      el(".row", el(".row.grow", Object.keys(formats).map(choice)),
        hasSecrets && button(this.#showsSecrets ? "Hide secrets" : "Show secrets", () => this.#toggleSecrets()),
        this.#mayWrite && !this.#place.revision &&
          el(".row", button("Edit", () => editKey(kv, format === "Hex")), button("Delete", () => deleteKey(kv)))),
      el("pre", {tabIndex: 0}, formats[format](bytes))];
  }

  #draw() {
    const undo = revision => askUndo({name: this.#place.key, isFolder: false}, String(revision));
    const rows = [...this.#versions].sort(([a], [b]) => b - a).map(([revision, preview]) => [
      el("a", {href: address("keys", {...this.#place, revision})}, revision),
      el("span.muted", {title: this.#times.get(revision) ?? ""}, this.#times.get(revision)?.slice(0, 19) || "not known"),
      preview === null ? el("i.muted", "deleted") : preview ? el("span.bytes", this.#summaries.get(revision) ?? preview) : el("i.muted", "empty"),
      [button("Changes", () => this.#showChange(revision)), this.#mayWrite && button("Go back", () => undo(revision))]]);
    update(this.element,
      el("h2", keyText(this.#place.key)),
      this.#kv ? this.#value(this.#kv) : el("p.muted", this.#place.revision ? "This key did not exist then." : "This key does not exist."),
      el(".row", el("h2.grow", "History"), this.#mayWrite && button("Undo key", () => undo(this.#place.revision)),
        !this.#search && button("Search all history", () => this.#searchHistory())),
      this.#search && el("p.muted", {role: "status"}, this.#searchState()),
      rows.length > 0 && el(".history", table(["Revision", "Time", "Value", ""], rows)));
  }
}

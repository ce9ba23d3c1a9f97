// Shows values that the node decodes, such as Kubernetes' objects, and their differences by field.
import {ApiError, decode} from "./api.js";
import {toText} from "./bytes.js";
import {differences} from "./diff.js";
import {el} from "./dom.js";

/**
 * @typedef {{bytes: string | null, revision: number}} Side a key's value as of a revision; null if it is absent
 * @typedef {{text: string, format?: string, note?: string, hides_secrets?: boolean, value?: any,
 *   fields?: {path: string}[]}} Answer
 */

const STYLED_LINES_MAX = 5000, MARGIN_MAX = 20;
/** @type {Record<string, string>} */
const CLASS_OF_MARK = {"+": ".good", "-": ".bad", "~": ".warning", "#": ".muted"};

/**
 * Such bytes may hold a Secret, so they are shown raw only on request.
 * @param {string | null} bytes
 */
export const isOfKubernetes = bytes => bytes !== null && (bytes.startsWith("k8s\0") || bytes.startsWith("k8s:enc:") ||
  (bytes.trimStart().startsWith("{") && bytes.includes('"apiVersion"') && bytes.includes('"kind"')));

/**
 * Returns null if the raw bytes say as much.
 * @param {string} key
 * @param {Side} side
 * @param {boolean} showsSecrets
 * @returns {Promise<Answer | null>}
 */
export async function decodedValue(key, {bytes, revision}, showsSecrets = false) {
  if (bytes === null || (!isOfKubernetes(bytes) && toText(bytes) !== null)) return null;
  try {
    const answer = await decode(key, {revision, show_secrets: showsSecrets});
    return ["bytes", "text", "json"].includes(answer.format) ? null : answer;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return isOfKubernetes(bytes) ? {text: `# not decoded: ${error.message}`} : null;
  }
}

/**
 * Keeps the rest of a wrapped line to the right of its beginning, where it can't be taken for a field.
 * @param {string} text
 * @returns {HTMLElement[] | string}
 */
export function yamlLines(text) {
  const lines = text.trimEnd().split("\n");
  return lines.length > STYLED_LINES_MAX ? text : lines.map(line => {
    const element = el("", line), margin = Math.min(line.length - line.trimStart().length + 4, MARGIN_MAX);
    Object.assign(element.style, {paddingLeft: `${margin}ch`, textIndent: `-${margin}ch`});
    return element;
  });
}

/**
 * Says in a few words what a revision did to an object of Kubernetes.
 * @param {string} key
 * @param {number} revision
 * @returns {Promise<string>}
 */
export async function changeSummary(key, revision) {
  // The key may be new, and the revisions may be compacted.
  /** @type {Answer | null} */
  const change = await decode(key, {revision, from: revision - 1}).catch(() => null);
  const areas = new Set(change?.fields?.map(({path}) => path.split("[")[0].split(".", 2).join(".")));
  if (change) return change.note ?? [...areas].join(", ");
  const whole = await decode(key, {revision}).catch(() => null);
  return whole?.note ?? String(whole?.value?.kind ?? "an object of Kubernetes");
}

/**
 * Compares by field if the node can decode a side, and else by line.
 * @param {string} key
 * @param {Side} before
 * @param {Side} after
 * @param {boolean} showsSecrets
 * @returns {Promise<HTMLElement>}
 */
export async function changeView(key, before, after, showsSecrets = false) {
  const whole = await decodedValue(key, after, showsSecrets) ?? await decodedValue(key, before, showsSecrets);
  if (!whole) return differences(before.bytes, after.bytes);
  if (before.bytes === null || after.bytes === null) {
    const mark = before.bytes === null ? "+" : "-";
    return el("pre" + CLASS_OF_MARK[mark], {tabIndex: 0}, whole.text.trimEnd().replace(/^/gm, mark + " "));
  }
  /** @type {Answer} */
  const {text} = await decode(key, {from: before.revision, revision: after.revision, show_secrets: showsSecrets});
  return el("pre", {tabIndex: 0}, text.trimEnd().split("\n").map(line => el(CLASS_OF_MARK[line[0]], line)));
}

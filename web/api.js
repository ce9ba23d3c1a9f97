// Calls the node's JSON gateway. The token stays in this tab and is sent as a header. There is no
// cookie, so no other site can make the browser act for the user.

export const PERMISSION_DENIED = 7, OUT_OF_RANGE = 11;
const UNAUTHENTICATED = 16;

export class ApiError extends Error {
  constructor({message, code}) {
    super(message.replace(/^etcdserver: (mvcc: )?/, ""));
    this.code = code;
  }

  get needsLogin() {
    return this.code === UNAUTHENTICATED || this.message === "user name is empty";
  }
}

/** @returns {Record<string, string>} */
function loginHeaders() {
  const token = sessionStorage.getItem("token");
  return token ? {Authorization: token} : {};
}

async function post(path, request, signal) {
  const headers = loginHeaders();
  const response = await fetch("v3/" + path, {method: "POST", body: JSON.stringify(request), headers, signal})
    .catch(error => { throw signal?.aborted ? error : new Error("This node does not answer."); });
  if (!response.ok) throw new ApiError(await response.json());
  return response;
}

export const call = async (path, request = {}, signal = null) =>
  (await post(path, request, signal)).json();

// Makes a call that changes something. If it fails without a definite refusal, the error says that
// the change may have happened.
export async function change(path, request) {
  const REFUSALS = [3, 5, 6, PERMISSION_DENIED, 8, 9, OUT_OF_RANGE, UNAUTHENTICATED];
  try {
    return await call(path, request);
  } catch (error) {
    if (REFUSALS.includes(error.code)) throw error;
    throw new Error(`It is unknown whether the change was made; check before you try again. (${error.message})`);
  }
}

// Yields the events of a watch, in batches. Throws when the watch ends.
export async function* watch(request, signal) {
  const response = await post("watch", {create_request: request}, signal);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = "", piece; !(piece = await reader.read()).done;) {
      const lines = (rest + piece.value).split("\n");
      rest = lines.pop();
      for (const line of lines.filter(each => each.trim())) {
        const {result, error} = JSON.parse(line);
        if (error) throw new ApiError(error);
        if (result.canceled) throw new Error(result.cancel_reason ?? "The history was compacted meanwhile.");
        if (result.events) yield result.events;
      }
    }
    throw new Error("The node closed the connection.");
  } finally {
    reader.cancel().catch(() => {});
  }
}

/** @param {string} bytes */
const percentEncoded = bytes => Array.from(bytes, byte => "%" + byte.charCodeAt(0).toString(16).padStart(2, "0")).join("");

/**
 * Asks the node for a key's decoded value, or with `from` for its differences.
 * @param {string} key bytes
 * @param {{revision: number, from?: number, show_secrets?: boolean}} parameters
 * @returns {Promise<any>}
 */
export async function decode(key, parameters) {
  const query = Object.entries(parameters).map(pair => pair.join("=")).join("&");
  const response = await fetch(`v1/decode?${query}&key=${percentEncoded(key)}`, {headers: loginHeaders(), cache: "no-store"})
    .catch(() => { throw new Error("This node does not answer."); });
  const answer = await response.json();
  if (!response.ok) throw new ApiError(answer.error);
  return answer;
}

/**
 * Waits until a key changes, or the watch ends for any reason. It uses the REST API, because only that
 * can leave out the values.
 * @param {"key" | "prefix"} kind says what `bytes` is
 * @param {string} bytes
 * @param {number} from the first revision that counts
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export async function awaitChange(kind, bytes, from, signal) {
  try {
    const response = await fetch(`v1/watch?keys_only=true&from=${from}&${kind}=${percentEncoded(bytes)}`,
      {headers: loginHeaders(), cache: "no-store", signal});
    if (!response.ok || !response.body) return;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    // Only events have JSON; heartbeats don't.
    for (let piece; !(piece = await reader.read()).done;) if (piece.value.includes("{")) return;
  } catch {
    // If the node is gone, the caller's next call says so.
  }
}

// Returns the oldest and the newest revision that can be read, and whether the node knows a leader.
export async function revisions(signal) {
  const {metrics} = await call("raftkv/report", {}, signal);
  return {oldest: Math.max(1, metrics.raftkv_compact_revision), newest: metrics.raftkv_revision,
    hasLeader: metrics.raftkv_raft_has_leader === 1};
}

export const user = () => sessionStorage.getItem("user");

export const logOut = () => sessionStorage.clear();

export async function logIn(name, password) {
  const {token} = await call("auth/authenticate", {name, password});
  sessionStorage.setItem("token", token);
  sessionStorage.setItem("user", name);
}

// Returns the permissions of the user who has logged in, or null if no limits are known. The page
// uses them only to offer what will work; the node checks every call.
export async function permissions(signal) {
  if (!user()) return null;
  const {roles = []} = await call("auth/user/get", {name: user()}, signal);
  if (roles.includes("root")) return null;
  const all = [];
  for (const role of roles) all.push(...(await call("auth/role/get", {role}, signal)).perm ?? []);
  return all.map(({key = "", range_end: end, permType: type = "READ"}) => ({
    begin: atob(key), end: end ? atob(end) : atob(key) + "\0",
    reads: type !== "WRITE", writes: type !== "READ",
  }));
}

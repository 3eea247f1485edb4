// Keeps the API responses fresh that the last rendering asked for, and forgets all others.

/**
 * @template T
 * @typedef {object} Resource
 * @property {T} [data] the last good response; kept while the daemon cannot answer
 * @property {number} [time] when data was sent, in Unix milliseconds by the daemon's clock
 * @property {string} [error] why the last request failed
 * @property {number} [status] of the last response; 0 if none came
 */
/** @typedef {{ intervalMs: number, timeoutMs: number, queued: boolean }} Pace */
/** @typedef {Resource<any> & { pace: Pace, due: number, wanted: boolean, request?: AbortController }} Entry */

/** @satisfies {Record<string, Pace>} */
export const paces = {
  health: { intervalMs: 2000, timeoutMs: 5000, queued: false },
  detail: { intervalMs: 1000, timeoutMs: 25_000, queued: true },
  list: { intervalMs: 5000, timeoutMs: 25_000, queued: true },
  once: { intervalMs: Infinity, timeoutMs: 25_000, queued: true },
};

// A browser opens six connections to a host. Three are left for the health requests, so that slow groups do not look like a dead daemon.
const maxQueued = 3;
const maxRetryMs = 5000;
const tickMs = 250;

/** @type {Map<string, Entry>} */
const entries = new Map();
let onChange = () => {};
let paused = false;
let token = withStorage((storage) => storage.getItem("token")) ?? "";

/** @template T @param {(storage: Storage) => T} use */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return undefined; // storage is blocked: the token lasts until the page is reloaded
  }
}

export const hasToken = () => token !== "";
export const isPaused = () => paused;

export function togglePause() {
  paused = !paused;
  if (paused) for (const entry of entries.values()) entry.request?.abort();
}

/** Sets the bearer token of this tab, "" for none, and drops all that was read with the old one. @param {string} value */
export function setToken(value) {
  token = value;
  withStorage((storage) => (value ? storage.setItem("token", value) : storage.removeItem("token")));
  for (const entry of entries.values()) entry.request?.abort();
  entries.clear();
}

/** Requests every path again, also those that are read once. */
export function reload() {
  for (const entry of entries.values()) entry.due = 0;
}

/** @param {() => void} listener called after each response or failure */
export function start(listener) {
  onChange = listener;
  setInterval(requestDue, tickMs);
}

/** Returns what is known of a path, and polls it until a rendering no longer asks. @param {string} path @param {Pace} pace @returns {Resource<any>} */
export function watch(path, pace) {
  const entry = entries.get(path) ?? { pace, due: 0, wanted: true };
  if (entry.pace !== pace) entry.due = 0;
  entries.set(path, Object.assign(entry, { pace, wanted: true }));
  return entry;
}

/**
 * Like watch, but after a change of the query it returns the old data until the response arrives. A filter field so keeps its focus.
 * @param {string} path with a query @param {Pace} pace @returns {Resource<any>}
 */
export function watchList(path, pace) {
  const prefix = path.slice(0, path.indexOf("?") + 1);
  const [, old] = [...entries].find(([other]) => other.startsWith(prefix)) ?? [];
  if (!entries.has(path)) entries.set(path, { pace, due: 0, wanted: true, data: old?.data, time: old?.time });
  return watch(path, pace);
}

/** Ends a rendering: forgets the paths that were not watched since the last call. */
export function sweep() {
  for (const [path, entry] of entries) {
    if (!entry.wanted) {
      entry.request?.abort();
      entries.delete(path);
    }
    entry.wanted = false;
  }
  requestDue();
}

function requestDue() {
  if (document.hidden) return;
  const now = paused ? 0 : performance.now(); // a paused page still loads what it has never shown
  let free = maxQueued - [...entries.values()].filter((entry) => entry.request && entry.pace.queued).length;
  for (const [path, entry] of [...entries].sort(([, a], [, b]) => a.due - b.due)) {
    if (!entry.request && entry.due <= now && (!entry.pace.queued || free-- > 0)) void refresh(path, entry);
  }
}

/** @param {string} path @param {Entry} entry */
async function refresh(path, entry) {
  const request = (entry.request = new AbortController());
  try {
    const signal = AbortSignal.any([request.signal, AbortSignal.timeout(entry.pace.timeoutMs)]);
    const response = await fetch(path, { signal, headers: token ? { Authorization: `Bearer ${token}` } : {} });
    const body = parse(await response.text());
    entry.status = response.status;
    if (response.ok || body.ready === false) {
      const time = Date.parse(response.headers.get("Date") ?? "") || Date.now();
      Object.assign(entry, { data: body, time, error: undefined });
    } else {
      entry.error = body.error ?? `HTTP status ${response.status}`;
      if (response.status < 500) entry.data = undefined;
    }
  } catch {
    if (request.signal.aborted) return;
    Object.assign(entry, { status: 0, error: "the daemon does not answer" }); // or a proxy answers in its place, without JSON
  } finally {
    entry.request = undefined;
  }
  entry.due = performance.now() + Math.min(entry.pace.intervalMs, entry.error ? maxRetryMs : Infinity);
  onChange();
  requestDue();
}

/** Parses JSON, with a bigint for each integer above 2^53 where the browser provides its digits. @param {string} text */
function parse(text) {
  if (!/\d{16}/.test(text)) return JSON.parse(text); // a reviver is several times slower
  /** @type {(key: string, value: unknown, context?: { source: string }) => unknown} */
  const exact = (_, value, context) => (Number.isInteger(value) && !Number.isSafeInteger(value) && context ? BigInt(context.source) : value);
  return JSON.parse(text, exact);
}

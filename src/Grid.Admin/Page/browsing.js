// The data browser's state and its requests. A view belongs to one keyspace, and ends when the actions are locked.
import { act } from "./data.js";

export const pageSize = 25;

export function createView(keyspace, redraw) {
  return {
    keyspace, redraw, queue: Promise.resolve(), waiting: 0, problem: null, tab: "entries", prefix: "", filter: "",
    found: null, pageOrder: null, largest: null, indexes: null, opened: null, form: null,
  };
}

export const request = (view, name, body) => act(`data/${name}`, { keyspace: view.keyspace, ...body });

/** Runs work after the view's earlier work. Its failure is shown in a place: "results", "entry" or "form". */
export function run(view, place, work) {
  view.waiting++;
  view.redraw();
  view.queue = view.queue.then(async () => {
    view.problem = null;
    try { await work(); } catch (failure) { view.problem = { place, text: describe(failure) }; }
    view.waiting--;
    view.redraw();
  });
}

function describe(failure) {
  const text = failure.name === "TimeoutError" ? "the silo did not respond in time" : failure.message;
  return text.charAt(0).toUpperCase() + text.slice(1) + (text.endsWith(".") ? "" : ".");
}

/** Loads the page that the last of the cursors starts. The others lead back to the first page. */
export async function search(view, query, cursors = [null]) {
  const body = { ...query, limit: pageSize };
  const page = await request(view, "search", { ...body, cursor: cursors.at(-1) });
  const plan = query.filter.trim() || query.orderBy ? await request(view, "plan", body) : null;
  view.found = { ...page, query, cursors, plan };
}

/** Measures the first part of the keyspace, or adds the next part to an earlier result. */
export async function measure(view, earlier = { prefix: view.prefix, keys: [], measured: 0 }) {
  const part = await request(view, "largest", { prefix: earlier.prefix, cursor: earlier.cursor, limit: pageSize });
  const keys = [...earlier.keys, ...part.keys].sort((a, b) => b.bytes - a.bytes).slice(0, pageSize);
  view.largest = { prefix: earlier.prefix, keys, measured: earlier.measured + part.measured, cursor: part.cursor };
}

/** Opens an entry at a page of its elements. */
export async function open(view, { key, name }, at = { cursors: [null], start: "", descending: true }) {
  const { cursors, start, descending } = at;
  const entry = await request(view, "read", { key, cursor: cursors.at(-1), start, descending, limit: pageSize });
  view.opened = { ...entry, key, name, at, consumers: new Map() };
}

/** Changes an entry. Showing the result is separate work, whose failure does not mean that the change failed. */
export async function write(view, action, entry, body) {
  await request(view, action, { key: entry.key, version: entry.version, ...body });
  view.form = null;
  run(view, "results", () => refresh(view, entry));
}

async function refresh(view, entry) {
  try {
    await open(view, entry, entry.at);
  } catch (failure) {
    view.opened = null;
    if (failure.status !== 404) throw failure;
    if (view.largest) view.largest.keys = view.largest.keys.filter(row => row.key !== entry.key);
  }
  if (view.found) await search(view, view.found.query, view.found.cursors);
}

// The state of the backing stores. An error's text comes from the database, so it only ever becomes a text node.
import { h } from "./dom.js";
import { table } from "./queues.js";
import { count, seconds, span } from "./text.js";

const modes = { WriteBehind: "write-behind", WriteThrough: "write-through", ReadOnly: "read-only" };

/** Renders all backing stores, or the store of one keyspace. */
export function stores(overview, keyspace) {
  const shown = overview.backingStores.filter(one => keyspace === null || one.keyspace === keyspace);
  return !shown.length ? null : h("section", { key: "stores", id: "stores", "aria-labelledby": "stores-title" },
    h("h2", { id: "stores-title" }, keyspace === null ? "Backing stores" : "Backing store"),
    table("store-status", ["Keyspace", "Mode", "State", "Unsaved", "Oldest", "Set aside", "Last error"], shown.map(row)));
}

function row(one) {
  const age = span(one.oldestUnsavedAge);
  const error = one.problem ?? (one.lastError ? `${new Date(one.lastErrorAt).toLocaleString()}: ${one.lastError}` : "–");
  return h("tr", { key: one.keyspace },
    h("th", { scope: "row" }, h("a", { href: `/keyspaces/${encodeURIComponent(one.keyspace)}` }, one.keyspace)),
    h("td", null, modes[one.mode]), h("td", { class: one.problem || one.isFailing ? "bad-text" : "" }, stateOf(one)),
    h("td", null, count(one.unsavedEntries)), h("td", null, age ? seconds(age) : "–"),
    h("td", { class: one.setAsideEntries ? "bad-text" : "" }, count(one.setAsideEntries)),
    h("td", { class: "wraps" }, h("div", null, error)));
}

function stateOf(one) {
  if (one.problem) return "misconfigured";
  if (one.isFailing) return one.fullShards ? "failing, rejects writes" : "failing";
  if (one.fullShards) return "behind, delays writes";
  return one.isPreloading ? `preloading, ${count(one.preloadedKeys)} keys` : "working";
}

// The data browser on a keyspace's page: its tabs and its search form.
import { createView, measure, request, run, search } from "./browsing.js";
import { state } from "./data.js";
import { h } from "./dom.js";
import { entry } from "./entry.js";
import { newKey, startNewKey } from "./forms.js";
import { indexes, largest, results } from "./results.js";
import { button, field, problem } from "./values.js";

const tabs = {
  entries: { title: "Entries", render: results, load: startSearch },
  largest: { title: "Largest keys", render: largest, load: view => measure(view) },
  indexes: { title: "Indexes", render: indexes, load: async view => { view.indexes = await request(view, "indexes"); } },
};
let current = null;

/** Renders the browser, or the reason why it is not available. */
export function browser(keyspace, redraw) {
  const obstacle = state.overview.dataAccess === "None" || !state.overview.actions
    ? "To browse the entries, enable actions and set Admin:DataAccess for grid serve, or DataAccess for MapGridAdmin()."
    : state.unlocked ? null : "Unlock actions to browse the entries.";
  if (obstacle) {
    current = null;
    return h("section", { key: "browser", id: "browser" }, h("h2", null, "Data"), h("p", { class: "note" }, obstacle));
  }
  if (current?.keyspace !== keyspace) {
    const created = current = createView(keyspace, redraw);
    queueMicrotask(() => load(created));
  }
  const view = current, canWrite = state.overview.dataAccess === "Write";
  const side = view.form?.kind === "key" ? newKey(view) : view.opened ? entry(view, canWrite) : null;
  return h("section", { key: "browser", id: "browser", "aria-busy": String(view.waiting > 0) },
    h("div", { class: "head" },
      h("h2", null, "Data"),
      h("div", { class: "tabs" }, Object.entries(tabs).map(([name, tab]) => button(
        tab.title, () => { view.tab = name; load(view); }, { id: `data-tab-${name}`, class: "", "aria-pressed": String(view.tab === name) }))),
      h("span", { class: "note grow", role: "status" }, view.waiting ? "Loading …" : ""),
      canWrite ? button("Add key …", () => startNewKey(view), { id: "data-create", class: "" }) : null),
    searchForm(view),
    h("div", { key: "panes", class: side ? "panes split" : "panes" },
      h("div", { key: `${view.tab}-pane`, id: "data-keys" }, h("div", null, problem(view, "results")), tabs[view.tab].render(view)), side));
}

/** Removes the earlier results if the search fails, because they do not match the form. */
async function startSearch(view) {
  view.pageOrder = null;
  try { await search(view, { prefix: view.prefix, filter: view.filter }); } catch (failure) { view.found = null; throw failure; }
}

function load(view) {
  const tab = tabs[view.tab];
  run(view, "results", () => tab.load(view));
}

function searchForm(view) {
  const onsubmit = event => { event.preventDefault(); load(view); };
  return view.tab === "indexes" ? null : h("form", { key: `search-${view.keyspace}`, class: "fields", role: "search", onsubmit },
    field("Key prefix", view, "prefix", { id: "data-prefix", placeholder: "order:" }),
    view.tab === "entries" ? field("Filter", view, "filter", { id: "data-filter", placeholder: "customer = 'ada' and total > 100" }) : null,
    h("button", { type: "submit", id: "data-search", class: "first" }, view.tab === "entries" ? "Search" : "Measure"));
}

// The transactions in doubt and the keys with the most conflicts. Keys are stored data, so they are fetched only on request.
import { act, state } from "./data.js";
import { h } from "./dom.js";
import { clock, count, seconds } from "./text.js";

const shownMax = 10;
let withKeys = null, problem = "";

export function transactions(overview, redraw) {
  if (!state.unlocked) withKeys = null;
  const report = withKeys?.report ?? overview.transactions;
  if (!report || (!withKeys && !report.inDoubt.length && !report.conflicts.length)) return null;
  const toggle = async () => {
    problem = "";
    try { withKeys = withKeys ? null : { report: await act("data/transactions"), time: Date.now() }; } catch (failure) { problem = failure.message; }
    redraw();
  };
  return h("section", { key: "transactions", id: "transactions", "aria-labelledby": "transactions-title" },
    h("div", { class: "head" }, h("h2", { id: "transactions-title" }, "Transactions"), h("span", { class: "grow" }),
      h("span", { class: problem ? "bad-text" : "note", role: "status" }, problem || (withKeys ? `as of ${clock(withKeys.time)}` : "")),
      state.unlocked && overview.dataAccess !== "None" ? h("button", { type: "button", id: "transaction-keys", onclick: toggle }, withKeys ? "Hide keys" : "Show keys") : null),
    table("in-doubt", ["In doubt", "State", "Age", "Home", "Shards", "Locked keys"], report.inDoubt, one =>
      [one.id, one.isCommitted ? "committed" : "prepared", seconds(one.ageMs / 1000), link(one.home), one.shards.map(shard => [link(shard), " "]), one.keys.map(name).join(", ")]),
    table("conflicts", ["Key with conflicts", "Shard", "Conflicts in 5 to 10 min"], report.conflicts, one => [name(one.key), link(one.shard), count(one.conflicts)]));
}

const link = shard => h("a", { href: `/shards/${shard}` }, String(shard));
const name = key => `${key.keyspace}/${key.text ?? (key.base64 === undefined ? "…" : `${key.base64} (Base64)`)}`;

function table(id, headings, rows, cells) {
  return rows.length === 0 ? null : h("div", { key: id, id, class: "scroll" }, h("table", null,
    h("thead", null, h("tr", null, headings.map(heading => h("th", { key: heading, scope: "col" }, heading)))),
    h("tbody", null, rows.slice(0, shownMax).map((row, i) => h("tr", { key: i }, cells(row).map(cell => h("td", null, cell)))))),
    rows.length > shownMax ? h("p", { class: "note" }, `The first ${shownMax} are shown; grid transactions lists more.`) : null);
}

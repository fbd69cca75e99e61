// The parts of a section that lists keys. Keys are stored data, so their names are fetched only on request.
import { act, state } from "./data.js";
import { h } from "./dom.js";
import { clock } from "./text.js";

const shownMax = 10;

export const shardLink = shard => h("a", { href: `/shards/${shard}` }, String(shard));
export const keyName = key => `${key.keyspace}/${key.text ?? (key.base64 === undefined ? "…" : `${key.base64} (Base64)`)}`;

/** Creates the view of overview[id]. Its button replaces that report with the one from the action data/id, which has the names. */
export function keyReport({ id, title, buttonId, tables }) {
  let withKeys = null, problem = "";
  return (overview, redraw) => {
    if (!state.unlocked) withKeys = null;
    const report = withKeys?.report ?? overview[id];
    const content = report ? tables(report, overview).filter(Boolean) : [];
    if (!withKeys && !content.length) return null;
    const toggle = async () => {
      problem = "";
      try {
        withKeys = withKeys ? null : { report: await act(`data/${id}`), time: Date.now() };
      } catch (failure) {
        problem = failure.message;
      }
      redraw();
    };
    const mayShowKeys = state.unlocked && overview.dataAccess !== "None";
    const advice = mayShowKeys ? "" : "Keys are hidden. To see them, allow Admin:DataAccess and unlock the page, or use the grid command.";
    return h("section", { key: id, id, "aria-labelledby": `${id}-title` },
      h("div", { class: "head" }, h("h2", { id: `${id}-title` }, title), h("span", { class: "grow" }),
        h("span", { class: problem ? "bad-text" : "note", role: "status" }, problem || (withKeys ? `as of ${clock(withKeys.time)}` : advice)),
        mayShowKeys ? h("button", { type: "button", id: buttonId, onclick: toggle }, withKeys ? "Hide keys" : "Show keys") : null),
      content);
  };
}

/** Returns a table of the first rows, or null if there are none. The command lists the others. */
export function table(id, headings, rows, cells, command) {
  return rows.length === 0 ? null : h("div", { key: id, id, class: "scroll" }, h("table", null,
    h("thead", null, h("tr", null, headings.map(heading => h("th", { key: heading, scope: "col" }, heading)))),
    h("tbody", null, rows.slice(0, shownMax).map((row, i) => h("tr", { key: i }, cells(row).map(cell => h("td", null, cell)))))),
    rows.length > shownMax ? h("p", { class: "note" }, `The first ${shownMax} are shown; ${command} lists more.`) : null);
}

// The tables of the data browser: the results of a search, the largest keys and the indexes.
import { measure, open, run, search } from "./browsing.js";
import { h } from "./dom.js";
import { bytes, count, plural } from "./text.js";
import { button, duration, formatTag, pager, table, tag, typeNames, visible } from "./values.js";

const maxMemberColumns = 12;
const expiryOf = row => row.expiresAt ? Date.parse(row.expiresAt) : Infinity;

/** The columns that a query cannot sort by, so that only the shown page can be sorted. */
const pageColumns = { Key: row => row.name, Type: row => typeNames[row.type], Size: row => row.bytes, Expires: expiryOf };

export function results(view) {
  if (!view.found) return null;
  const { keys, query, cursors, cursor } = view.found, members = memberColumns(keys, query);
  return [
    h("div", { key: "status", class: "status" },
      h("div", { class: "note grow" },
        h("p", { id: "data-summary" }, `${summary(view.found)} ${orderNote(view)}`),
        view.found.plan ? h("p", { id: "data-plan" }, plan(view.found.plan)) : null),
      pager("data", cursors, cursor, next => run(view, "results", () => search(view, query, next)))),
    keys.length === 0 ? null : h("div", { key: "table", class: "scroll" }, h("table", { id: "data-results" },
      h("thead", null, h("tr", null, pageHeading(view, "Key"), pageHeading(view, "Type"),
        members.length ? members.map(member => memberHeading(view, member)) : h("th", { scope: "col" }, "Value"),
        pageHeading(view, "Size", "number"), pageHeading(view, "Expires", "number"))),
      h("tbody", null, sortPage(keys, view.pageOrder).map(row => resultRow(view, row, valueCells(row, members)))))),
  ];
}

function summary({ keys, cursors, cursor, isComplete }) {
  if (!isComplete && !cursor) return "The query timed out. Narrow it, or create an index.";
  if (keys.length) return `${entries(keys.length)}${isComplete && cursors.length === 1 ? "" : " on this page"}.`;
  if (cursor) return "No entry has matched so far. Select Next to search the rest of the keyspace.";
  return cursors.length === 1 ? "No entry matches." : "No more entries match.";
}

const entries = number => `${count(number)} ${number === 1 ? "entry" : "entries"}`;

function orderNote({ found, pageOrder }) {
  const isOnlyPage = found.isComplete && found.cursors.length === 1;
  if (pageOrder) return isOnlyPage ? "" : `Sorted by ${pageOrder.title.toLowerCase()} on this page only.`;
  if (found.query.orderBy) return `All matching JSON values and hashes are sorted by ${found.query.member}.`;
  return isOnlyPage ? "" : "The pages are in no particular order.";
}

function plan({ index, indexedShards, scannedShards }) {
  const scans = `all entries of ${plural(scannedShards, "shard")} are read`;
  return [h("b", null, "Plan: "), index === undefined ? `no index is used, so ${scans}.`
    : ["the index ", h("code", null, index), ` is used on ${plural(indexedShards, "shard")}${scannedShards ? `, and ${scans}` : ""}.`]];
}

/** Returns the first members that at least a third of the rows have, each with the kind of its values. */
function memberColumns(rows, query) {
  const kinds = new Map();
  for (const { name, kind } of rows.flatMap(row => row.members ?? [])) kinds.set(name, [...kinds.get(name) ?? [], kind]);
  const names = [...kinds.keys()].filter(name => 3 * kinds.get(name).length >= rows.length).slice(0, maxMemberColumns);
  // A page can lack the member that it is sorted by, and still needs the heading that reverses the order.
  if (query.orderBy && !names.includes(query.member)) names.push(query.member);
  return names.map(name => {
    const [kind, another] = new Set(kinds.get(name)?.filter(one => one !== "null"));
    return { name, kind: another ? "mixed" : kind };
  });
}

function heading(title, kind, descending, hint, onclick) {
  const order = descending === undefined ? null : descending ? "descending" : "ascending";
  return h("th", { scope: "col", class: kind, "aria-sort": order },
    onclick ? button(title, onclick, { class: "plain", title: hint }) : h("span", { class: "plain" }, title));
}

function pageHeading(view, title, kind) {
  const descending = view.pageOrder?.title === title ? view.pageOrder.descending : undefined;
  return heading(title, kind, descending, "Sort this page", () => { view.pageOrder = { title, descending: descending === false }; view.redraw(); });
}

function memberHeading(view, { name, kind }) {
  const query = view.found.query, isSorted = query.member === name;
  const descending = isSorted && !view.pageOrder ? query.descending : undefined;
  const orderBy = isSorted ? query.orderBy : kind === "number" || kind === "boolean" ? `${name}:${kind}` : name;
  const sort = () => run(view, "results", async () => {
    await search(view, { ...query, member: name, orderBy, descending: descending === false });
    view.pageOrder = null;
  });
  // In a query, other characters are part of the syntax of a member.
  const canSort = isSorted || (kind !== "other" && kind !== "mixed" && /^[\p{L}_$][\p{L}\p{N}_$-]*$/u.test(name));
  return heading(name, kind === "number" ? kind : null, descending, "Sort all results", canSort ? sort : null);
}

function sortPage(rows, order) {
  if (!order) return rows;
  const valueOf = pageColumns[order.title], sign = order.descending ? -1 : 1;
  return [...rows].sort((a, b) => sign * ((valueOf(a) > valueOf(b)) - (valueOf(a) < valueOf(b))));
}

function valueCells(row, members) {
  if (!row.members?.some(member => members.some(column => column.name === member.name))) {
    const fields = row.members?.map(member => `${member.name}: ${member.text}`).join(", ");
    return h("td", { colspan: Math.max(1, members.length) }, h("span", { class: "cell wide" },
      row.length === undefined ? row.value?.text : [h("span", { class: "faint" }, `${plural(row.length, "element")} `), fields]),
      row.value ? formatTag(row.value) : null);
  }
  return members.map(({ name, kind }) => {
    const member = row.members.findLast(one => one.name === name);
    return h("td", { class: kind === "number" ? kind : null },
      h("span", { class: member?.kind === "null" || member?.kind === "other" ? "cell faint" : "cell", title: member?.text }, member?.text ?? ""));
  });
}

function resultRow(view, row, cells) {
  const onclick = () => run(view, "results", async () => {
    await open(view, row);
    view.form = null;
    view.redraw();
    document.getElementById("data-entry")?.scrollIntoView({ block: "nearest" });
  });
  // A click on the key's button, by mouse or keyboard, reaches the row.
  return h("tr", { key: row.key, class: view.opened?.key === row.key ? "opens open" : "opens", onclick },
    h("th", { scope: "row" }, button(visible(row.name), null, { class: "plain cell key", title: visible(row.name) }), row.isBinaryKey ? tag("binary") : null),
    h("td", { class: "faint" }, typeNames[row.type]), cells, h("td", { class: "number faint" }, bytes(row.bytes)),
    h("td", { class: "number faint" }, row.expiresAt ? `in ${duration(expiryOf(row) - Date.now())}` : "–"));
}

export function largest(view) {
  if (!view.largest) return null;
  const earlier = view.largest, { keys, measured, cursor } = earlier;
  const share = row => h("td", null, h("span", { class: "meter wide" }, h("span", { "width%": (100 * row.bytes / (keys[0].bytes || 1)).toFixed(1) })));
  const rows = keys.map(row => resultRow(view, row, share(row)));
  return [
    h("div", { key: "status", class: "status" },
      h("p", { id: "data-summary", class: cursor ? "note grow warn-text" : "note grow" },
        cursor ? `This result is partial: only ${entries(measured)} have been measured so far.`
          : measured ? `The largest of all ${entries(measured)}. The size of a collection is its memory.` : "No entry matches."),
      cursor ? button("Measure more", () => run(view, "results", () => measure(view, earlier)), { id: "data-more" }) : null),
    keys.length ? table("data-largest", ["Key", "Type", "", ["Size", "number"], ["Expires", "number"]], rows) : null,
  ];
}

export function indexes(view) {
  if (!view.indexes) return null;
  const rows = view.indexes.map(index => h("tr", { key: index.name },
    h("th", { scope: "row" }, h("code", null, index.name), index.isUnique ? " (unique)" : ""),
    h("td", null, h("span", { class: index.isReady ? "badge good" : "badge warn" }, index.isReady ? "ready" : "building")),
    h("td", { class: "number" }, count(index.items)), h("td", { class: "number" }, bytes(index.bytes))));
  return [
    h("p", { key: "status", class: "note status" },
      `${rows.length ? "" : "The keyspace has no indexes. "}Create an index with CreateIndexAsync() or 'grid index create'.`),
    rows.length ? table("data-indexes", ["Index", "State", ["Items", "number"], ["Memory", "number"]], rows) : null,
  ];
}

// The open entry of the data browser: its value or a page of its elements, and the consumer groups of a stream.
import { show } from "./actions.js";
import { open, request, run, write } from "./browsing.js";
import { h } from "./dom.js";
import { editor, expiry, newElement, startEdit, startExpiry, startNewElement } from "./forms.js";
import { bytes, count, plural } from "./text.js";
import { button, duration, field, formatNames, formatTag, pager, problem, table, typeNames, valueBlock, visible } from "./values.js";

/** The columns of each type of collection, and the names of its orders if it can be reversed. */
const layouts = {
  hash: { name: "Field", value: "Value" },
  list: { name: "Index", value: "Value" },
  set: { value: "Member" },
  zset: { name: "Member", value: "Score", orders: ["Lowest first", "Highest first"] },
  stream: { name: "ID", value: "Fields", orders: ["Oldest first", "Newest first"] },
};

export function entry(view, canWrite) {
  const opened = view.opened, { type, value, expiresAt } = opened, kind = view.form?.kind;
  const facts = [
    typeNames[type], value ? formatNames[value.format] : plural(opened.length, "element"), bytes(opened.bytes),
    expiresAt ? `expires in ${duration(Date.parse(expiresAt) - Date.now())}, on ${new Date(expiresAt).toLocaleString()}` : "does not expire",
  ];
  return h("div", { key: `entry-${opened.key}`, id: "data-entry", class: "side" },
    h("div", { class: "title" }, h("h3", { class: "grow" }, visible(opened.name)),
      button("Reload", () => go(view, {}), { id: "data-reload" }),
      button("Close", () => { view.opened = view.form = null; view.redraw(); }, { id: "data-close" })),
    h("p", { class: "note" }, facts.join(" · ")),
    h("div", { class: "actions" }, !canWrite ? null : [
      value ? editButton(view, null, value) : button("Add element", () => startNewElement(view), { id: "data-add" }),
      button("Change expiry", () => startExpiry(view), { id: "data-expire" }),
      deleteButton(view, null)]),
    h("div", null, problem(view, "entry"), kind === "expiry" ? expiry(view) : kind === "element" ? newElement(view) : null),
    value ? h("div", { class: "content" }, content(view, null, value)) : [groups(view), elements(view, canWrite)]);
}

/** Reads the open entry again, at another page or in another order. */
function go(view, at) {
  const opened = view.opened;
  run(view, "entry", () => open(view, opened, { ...opened.at, ...at }));
}

const isEdited = (view, item) => view.form?.kind === "edit" && view.form.item === item;

function content(view, item, value) {
  if (!isEdited(view, item))
    return [valueBlock(value), value.isTruncated ? h("p", { class: "note" }, `This is only the start of ${bytes(value.bytes)}.`) : null];
  const hasChanged = value.text !== view.form.original.text;
  return [h("div", null, hasChanged ? [h("p", { class: "note warn-text" }, "Saving replaces this newer value:"), valueBlock(value)] : null), editor(view)];
}

const editButton = (view, item, value) =>
  value?.isEditable ? button("Edit", () => startEdit(view, item, value), { class: "small edit" }) : null;

function deleteButton(view, element) {
  const opened = view.opened, short = name => visible(name.length > 200 ? `${name.slice(0, 200)}…` : name);
  const text = element
    ? `${layouts[opened.type].name ?? "Member"} '${short(element.name)}' is deleted from '${short(opened.name)}'.`
    : `'${short(opened.name)}' is deleted from keyspace '${view.keyspace}'.`;
  const remove = () => run(view, "entry", () => write(view, "change", opened, { item: element?.item, value: null }));
  const ask = () => show({ title: "Delete permanently?", text, confirm: "Delete", danger: true, run: remove }, view.redraw);
  return button(element ? "Delete …" : "Delete key …", ask, { id: element ? null : "data-delete", class: "small delete" });
}

function elements(view, canWrite) {
  const { type, items, cursor, at } = view.opened, layout = layouts[type];
  const jump = view.opened.jump ??= { start: at.start };
  const rows = items.map(element => {
    const value = element.member ?? element.value;
    const isEditing = isEdited(view, element.item);
    return h("tr", { key: element.item },
      layout.name ? h("th", { scope: "row" }, h("pre", { class: type === "stream" || type === "list" ? "id" : null }, visible(element.name))) : null,
      h("td", { class: "content", colspan: isEditing ? 2 : null },
        element.fields ? streamFields(element) : [content(view, element.item, value), isEditing ? null : formatTag(value)]),
      isEditing || !canWrite ? null : h("td", { class: "number" }, editButton(view, element.item, value), deleteButton(view, element)));
  });
  const onsubmit = event => { event.preventDefault(); go(view, { start: jump.start, cursors: [null] }); };
  return [
    h("form", { key: "jump", class: "fields", onsubmit },
      field(`Start at ${type === "stream" ? "ID" : (layout.name ?? layout.value).toLowerCase()}`, jump, "start", { id: "data-start" }),
      h("button", { type: "submit", id: "data-go" }, "Go"),
      layout.orders ? button(layout.orders[Number(at.descending)], () => go(view, { descending: !at.descending, cursors: [null] }),
        { id: "data-reverse", class: "", title: "Reverse the order" }) : null),
    h("div", { key: `elements-${at.cursors.at(-1)}-${at.start}-${at.descending}`, class: "elements" }, rows.length
      ? table("data-elements", [layout.name, layout.value, canWrite ? "" : undefined].filter(name => name !== undefined), rows)
      : h("p", { class: "note" }, "There are no elements here.")),
    h("div", { key: "pager", class: "status" }, pager("data-elements", at.cursors, cursor, cursors => go(view, { cursors }))),
  ];
}

function streamFields({ fields, fieldCount }) {
  return [
    h("dl", { class: "pairs" }, fields.map(({ name, value }) => [h("dt", null, h("pre", null, name)), h("dd", null, valueBlock(value), formatTag(value))])),
    more(fields.length, fieldCount, "fields"),
  ];
}

const more = (shown, all, what) => shown < all ? h("p", { class: "note" }, `These are the first ${shown} of ${count(all)} ${what}.`) : null;

function groups(view) {
  const opened = view.opened;
  if (!opened.groups) return null;
  const { items, count: all } = opened.groups;
  const toggle = group => run(view, "entry", async () => {
    if (!opened.consumers.delete(group.item))
      opened.consumers.set(group.item, await request(view, "consumers", { key: opened.key, item: group.item }));
  });
  const number = text => h("td", { class: "number" }, text);
  const rows = items.map(group => {
    const consumers = opened.consumers.get(group.item);
    return [
      h("tr", { key: group.item },
        h("th", { scope: "row" }, h("span", { class: "cell" }, group.name)),
        number(group.lag === undefined ? "unknown" : count(group.lag)), number(count(group.pending)), h("td", null, group.lastDeliveredId),
        number(group.consumers ? button(count(group.consumers), () => toggle(group), { class: "small consumers", "aria-expanded": String(!!consumers) }) : "0")),
      consumers?.items.map(consumer => h("tr", { class: "faint" },
        h("td", { colspan: 2 }, "↳ ", h("span", { class: "cell" }, consumer.name)), number(count(consumer.pending)),
        h("td", { colspan: 2 }, `idle for ${duration(consumer.idleMs)}`))),
      consumers?.count > consumers?.items.length ? h("tr", null, h("td", { colspan: 5 }, more(consumers.items.length, consumers.count, "consumers"))) : null,
    ];
  });
  return h("div", { key: "groups" }, items.length
    ? [table("data-groups", ["Group", ["Lag", "number"], ["Pending", "number"], "Last delivered", ["Consumers", "number"]], rows), more(items.length, all, "groups")]
    : h("p", { class: "note" }, "The stream has no consumer groups."));
}

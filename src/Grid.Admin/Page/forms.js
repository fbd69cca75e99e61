// The forms with which the data browser changes entries. A view has at most one open form.
import { run, write } from "./browsing.js";
import { h } from "./dom.js";
import { button, choice, field, formatNames, plainText, problem, typeNames } from "./values.js";

const units = { 1000: "seconds", 60000: "minutes", 3600000: "hours", 86400000: "days" };
const newFormats = { ...formatNames, Binary: "Binary (hex)" };

const base64 = text => btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(""));

function start(view, form) {
  Object.assign(view, { form, problem: null });
  view.redraw();
  document.querySelector("#data-form input, #data-form textarea").focus();
}

function frame(view, confirm, submit, ...fields) {
  const onsubmit = event => { event.preventDefault(); run(view, "form", submit); };
  return h("form", { key: `form-${view.form.kind}`, id: "data-form", class: "editor", onsubmit }, fields,
    h("div", { key: "problem" }, problem(view, "form")),
    h("div", { key: "actions", class: "actions" },
      h("button", { type: "submit", id: "data-save", class: "first small", disabled: view.waiting > 0 }, confirm),
      button("Cancel", () => { view.form = view.problem = null; view.redraw(); }, { id: "data-cancel" })));
}

const row = (key, ...fields) => h("div", { key, class: "fields" }, fields);

export const startEdit = (view, item, original) => start(view, { kind: "edit", item, original, value: plainText(original), format: original.format });

export function editor(view) {
  const { form, opened } = view, stored = form.original.format, isScore = opened.type === "zset";
  // A string can look like an integer or a GUID by chance, so the user can overrule these two formats.
  const isAmbiguous = !isScore && (stored === "Integer" || stored === "Guid");
  const isOneLine = isScore || isAmbiguous || stored === "Decimal";
  const attributes = { id: "data-value", rows: isOneLine ? null : Math.min(20, plainText(form.original).split("\n").length + 1) };
  return frame(view, "Save", () => write(view, "change", opened, { item: form.item, value: form.value, format: form.format }),
    row("value",
      field(isScore ? "Score" : isAmbiguous ? "Value" : formatNames[stored], form, "value", attributes, isOneLine ? "input" : "textarea"),
      isAmbiguous ? choice("Stored as", form, "format", { [stored]: formatNames[stored], Text: "Text" }, { id: "data-format" }) : null));
}

export const startExpiry = view => start(view, { kind: "expiry", time: "", unit: "60000" });

export function expiry(view) {
  const { form, opened } = view;
  const set = ms => write(view, "expire", opened, { timeToLiveMs: ms });
  return frame(view, "Set expiry", () => set(timeToLive(form)),
    row("time", timeFields(form, "Expire in"),
      opened.expiresAt ? button("Never expire", () => run(view, "form", () => set(null)), { id: "data-persist", class: "" }) : null));
}

const timeFields = (form, label) => [
  field(label, form, "time", { id: "data-time", inputmode: "decimal" }), choice("Unit", form, "unit", units, { id: "data-unit" })];

function timeToLive({ time, unit }) {
  const ms = Math.round(Number(time) * Number(unit));
  if (!(ms >= 1)) throw new Error("the time must be a positive number");
  return Math.min(ms, Number.MAX_SAFE_INTEGER);
}

/** Returns an empty element. Its formats and stream fields are those of an existing value, which the application can read. */
function blankElement(type, value, fields = [{ name: "", value: { format: "Text" } }]) {
  return {
    type, item: "", value: "", format: value?.format ?? "Text", end: "last",
    fields: fields.map(one => ({ name: one.name, value: "", format: one.value.format })),
  };
}

export function startNewElement(view) {
  const { type, items: [first] } = view.opened;
  start(view, { kind: "element", ...blankElement(type, first?.member ?? first?.value, first?.fields) });
}

export function newElement(view) {
  const { form, opened } = view;
  const ends = form.type === "list" ? row("end", choice("Position", form, "end", { last: "At the end", first: "At the start" }, { id: "data-end" })) : null;
  return frame(view, "Add", () => write(view, "add", opened, elementOf(form)), elementFields(view), ends);
}

export function startNewKey(view) {
  const first = view.found?.keys[0];
  start(view, { kind: "key", name: view.prefix, time: "", unit: "60000", ...blankElement(first?.type ?? "string", first?.value) });
}

export function newKey(view) {
  const form = view.form;
  const create = () => write(view, "create", { key: base64(form.name), name: form.name },
    { ...elementOf(form), timeToLiveMs: form.time.trim() ? timeToLive(form) : null });
  return h("div", { key: "new-key", class: "side" }, h("div", { class: "title" }, h("h3", null, "New key")),
    frame(view, "Add key", create,
      row("key", field("Key", form, "name", { id: "data-name" }), choice("Type", form, "type", typeNames, { id: "data-type" }, view.redraw)),
      elementFields(view),
      row("time", timeFields(form, "Expire in (optional)"))));
}

const elementOf = ({ type, item, value, format, fields, end }) => type === "stream"
  ? { type, fields: fields.filter(one => one.name || one.value) }
  : { type, item: base64(item), value, format, atStart: end === "first" };

function elementFields(view) {
  const form = view.form, type = form.type;
  if (type === "zset") return row(type, field("Member", form, "item", { id: "data-item" }), field("Score", form, "value", { id: "data-value" }));
  if (type === "stream") {
    const addField = () => { form.fields.push({ name: "", value: "", format: "Text" }); view.redraw(); };
    return [
      form.fields.map((one, at) => row(`field-${at}`,
        field("Field", one, "name", { id: `data-item-${at}` }), field("Value", one, "value", { id: `data-value-${at}` }),
        choice("Stored as", one, "format", newFormats))),
      row("more", button("Add field", addField, { id: "data-field" })),
    ];
  }
  return [
    row(`format-${type}`, type === "hash" ? field("Field", form, "item", { id: "data-item" }) : null,
      choice("Stored as", form, "format", newFormats, { id: "data-format" })),
    row("value", field(type === "set" ? "Member" : "Value", form, "value", { id: "data-value", rows: 4 }, "textarea")),
  ];
}

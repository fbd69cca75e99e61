// Renders stored values and the controls that the parts of the data browser share. Stored data only ever becomes text nodes.
import { h } from "./dom.js";

const maxColoredTokens = 5000;
const jsonToken = /"(?:[^"\\]|\\.)*"?|[{}[\],:]|[^\s"{}[\],:]+/g;

export const formatNames = { Text: "Text", Json: "JSON", Integer: "Integer", Decimal: "Decimal", Guid: "GUID", Binary: "Binary" };
export const typeNames = { string: "string", hash: "hash", list: "list", set: "set", zset: "sorted set", stream: "stream" };

/** Indents JSON, or the start of it, as pairs of a text and its class. It copies the tokens, because parsing would round numbers. */
function indent(json) {
  const tokens = json.match(jsonToken) ?? [], parts = [];
  const opens = token => token === "{" || token === "[", closes = token => token === "}" || token === "]";
  let depth = 0;
  tokens.forEach((token, at) => {
    const before = tokens[at - 1];
    if (closes(token)) depth--;
    if (closes(token) ? !opens(before) : opens(before) || before === ",") parts.push([`\n${"  ".repeat(depth)}`]);
    if (opens(token)) depth++;
    const kind = tokens[at + 1] === ":" ? "name" : token[0] === '"' ? "string" : /^[-\w]/.test(token) ? "literal" : null;
    parts.push([token === ":" ? ": " : token, kind]);
  });
  return parts;
}

/** Returns a value as its editor shows it. */
export const plainText = value => value.format === "Json" ? indent(value.text).map(([text]) => text).join("") : value.text;

export function valueBlock(value) {
  if (value.format !== "Json") return h("pre", { class: "value" }, value.text || h("i", { class: "faint" }, "empty"));
  const parts = indent(value.text);
  return h("pre", { class: "value" },
    parts.length > maxColoredTokens ? plainText(value) : parts.map(([text, kind]) => kind ? h("span", { class: `json-${kind}` }, text) : text));
}

/** Names a format that the text of a value does not reveal. */
export const formatTag = value => value.format === "Decimal" || value.format === "Binary" ? tag(value.format.toLowerCase()) : null;

/** Escapes the characters that would hide or reorder parts of a name. */
export const visible = name => name.replace(/[\p{Cc}\p{Bidi_Control}]/gu, one => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`);

export const tag = text => h("span", { class: "tag" }, text);

export const button = (text, onclick, attributes) => h("button", { type: "button", class: "small", onclick, ...attributes }, text);

/** Renders a text field that edits a property of an object. */
export function field(label, model, name, attributes, element = "input") {
  const oninput = event => { model[name] = event.target.value; };
  return h("label", null, label, h(element, { autocomplete: "off", spellcheck: "false", value: model[name], oninput, ...attributes }));
}

/** Renders a list that sets a property of an object to one of the keys of the options. */
export function choice(label, model, name, options, attributes, changed) {
  const onchange = event => { model[name] = event.target.value; changed?.(); };
  return h("label", { class: "narrow" }, label, h("select", { onchange, ...attributes },
    Object.entries(options).map(([value, text]) => h("option", { key: value, value, selected: model[name] === value }, text))));
}

/** Renders the buttons that move between pages. The last of the cursors starts the current page. */
export function pager(id, cursors, next, go) {
  return cursors.length === 1 && !next ? null : h("span", { class: "pager" },
    button("Previous", () => go(cursors.slice(0, -1)), { id: `${id}-previous`, disabled: cursors.length === 1 }),
    h("span", { class: "note" }, `Page ${cursors.length}`),
    button("Next", () => go([...cursors, next]), { id: `${id}-next`, disabled: !next }));
}

export const problem = (view, place) =>
  view.problem?.place === place ? h("p", { id: "data-problem", class: "alert bad", role: "alert" }, view.problem.text) : null;

/** Renders a table. A heading is a text, or a text and its class. */
export const table = (id, headings, rows) => h("div", { class: "scroll" }, h("table", { id },
  h("thead", null, h("tr", null, headings.map(heading => [heading].flat()).map(([text, kind]) => h("th", { scope: "col", class: kind }, text)))),
  h("tbody", null, rows)));

export function duration(ms) {
  const [size, unit] = [[86_400_000, "d"], [3_600_000, "h"], [60_000, "min"]].find(([size]) => ms >= 1.5 * size) ?? [1000, "s"];
  return `${Math.max(0, Math.round(ms / size))} ${unit}`;
}

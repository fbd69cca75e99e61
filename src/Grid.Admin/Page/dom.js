// A small virtual DOM. The page renders every second, and unchanged nodes keep their focus and selection.

/** The page's base path: "/", or the path under which a proxy serves it. */
export const home = new URL("..", import.meta.url).pathname;

const svgNames = new Set(["svg", "path", "g", "line", "text", "rect", "circle"]);

/** Creates a virtual element. Attributes named on... are event listeners, and key identifies an element among its siblings. */
export function h(tag, attributes, ...children) {
  return { tag, attributes: attributes ?? {}, children: children.flat(Infinity).filter(child => child !== null && child !== undefined && child !== false) };
}

/** Updates the children of a DOM node to match the virtual elements. */
export function render(parent, wanted) {
  reconcile(parent, h("", null, wanted).children);
}

function reconcile(parent, wanted) {
  const keyed = new Map();
  for (const node of parent.childNodes)
    if (node.gridKey !== undefined) keyed.set(node.gridKey, node);
  let at = parent.firstChild;
  for (const item of wanted) {
    const key = item.attributes?.key;
    let node = key === undefined ? at : keyed.get(key);
    keyed.delete(key);
    if (!node || !fits(node, item)) node = create(item);

    // A node that moves loses the focus, so the nodes before it move to the end instead.
    while (node !== at && node.contains(document.activeElement)) {
      const next = at.nextSibling;
      parent.append(at);
      at = next;
    }
    if (node === at) at = at.nextSibling;
    else parent.insertBefore(node, at);
    update(node, item);
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}

function fits(node, item) {
  return typeof item === "object"
    ? node.nodeType === 1 && node.localName === item.tag && node.gridKey === item.attributes.key
    : node.nodeType === 3;
}

function create(item) {
  if (typeof item !== "object") return document.createTextNode(String(item));
  const node = svgNames.has(item.tag) ? document.createElementNS("http://www.w3.org/2000/svg", item.tag) : document.createElement(item.tag);
  node.gridKey = item.attributes.key;
  return node;
}

function update(node, item) {
  if (node.nodeType === 3) {
    if (node.data !== String(item)) node.data = String(item);
    return;
  }
  const before = node.gridAttributes ?? {};
  for (const name of Object.keys(before))
    if (!(name in item.attributes)) set(node, name, null);
  for (const [name, value] of Object.entries(item.attributes))
    if (before[name] !== value) set(node, name, value);
  node.gridAttributes = item.attributes;
  reconcile(node, item.children);
}

function set(node, name, value) {
  if (name === "key") return;
  if (name.startsWith("on")) node[name.toLowerCase()] = value;
  else if (name === "href") node.setAttribute(name, home + value.slice(1));
  else if (name === "width%") node.style.width = `${value}%`;
  else if (name === "value") { if (document.activeElement !== node) node.value = value ?? ""; }
  else if (value === null || value === undefined || value === false) node.removeAttribute(name);
  else node.setAttribute(name, value === true ? "" : value);
}

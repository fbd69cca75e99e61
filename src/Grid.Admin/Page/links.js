// The links by which the cluster follows other systems, and their actions.
import { show } from "./actions.js";
import { act, state } from "./data.js";
import { h } from "./dom.js";
import { bytes, count, seconds } from "./text.js";

// An action's request times out after 30 s.
const waitSeconds = 20;
let outcome = "";

export function links(overview, redraw) {
  const all = overview.links ?? [];
  if (!all.length && !state.unlocked) return null;
  const button = (label, onclick, id) => h("button", { type: "button", class: "small", id, onclick }, label);
  const actions = link => !state.unlocked ? null : [
    link.state === "Promoted" ? null : [button("Verify …", () => askVerify(link, redraw)), " ", button("Promote …", () => askPromote(link, redraw)), " "],
    button("Stop …", () => askStop(link, redraw))];
  const cells = link => [link.name, link.source, names(link.keyspaces), describe(link), lag(link), actions(link)];
  return h("section", { key: "links", id: "links", "aria-labelledby": "links-title" },
    h("div", { class: "head" }, h("h2", { id: "links-title" }, "Following"), h("span", { class: "grow" }),
      h("span", { class: "note", role: "status" }, outcome),
      state.unlocked ? button("Follow a source …", () => askFollow(redraw), "follow-source") : null),
    !all.length ? null : h("div", { class: "scroll" }, h("table", null,
      h("thead", null, h("tr", null, ["Link", "Source", "Keyspaces", "State", "Lag", "Actions"].map(text => h("th", { key: text, scope: "col" }, text)))),
      h("tbody", null, all.map(link => h("tr", { key: link.name }, cells(link).map(cell => h("td", null, cell))))))));
}

const names = all => h("span", { title: all.join(", ") }, all.slice(0, 3).join(", "), all.length > 3 ? ` and ${all.length - 3} more` : "");

const describe = link => [link.state.toLowerCase(), link.isReadable ? "" : ", reads rejected", link.detail ? `: ${link.detail}` : "",
  link.error ? h("div", { class: "bad-text" }, link.error) : null];

const lag = link => [link.lagSeconds === undefined ? "unknown" : seconds(link.lagSeconds), link.lagBytes === undefined ? "" : `, ${bytes(link.lagBytes)}`];

function askFollow(redraw) {
  show({ title: "Follow a source", confirm: "Follow",
    text: "The source's default keyspaces must be empty, and are read-only until the link ends. For other keyspaces, certificates or several links, use grid follow.",
    field: { label: "URL, such as redis://user:password@host:6379", type: "password" },
    run: async source => {
      const check = await act("follow", { source: source.trim() });
      if (check.problems.length) throw new Error(check.problems.join(" ").replace(/\.$/, ""));
      outcome = check.warnings.join(" ");
    } }, redraw);
}

function askVerify(link, redraw) {
  show({ title: `Verify link ${link.name}?`, confirm: "Verify",
    text: "Both sides are read completely while they run. If that takes more than 30 s, use grid follow verify.",
    run: async () => {
      const result = await act("follow/verify", { name: link.name });
      outcome = `Link ${link.name}: ${count(result.different)} of ${count(result.compared)} entries differ.`;
    } }, redraw);
}

function askPromote(link, redraw) {
  const force = link.state !== "Streaming";
  end(link, "promote", { force, waitSeconds }, { title: `${force ? "Force the promotion of" : "Promote"} link ${link.name}?`, confirm: "Promote", danger: force,
    text: force ? "The link is not connected. Its keyspaces become writable, and the changes that have not arrived are lost."
      : "The link waits for the source's last changes, and its keyspaces become writable. Stop the writers of a Redis source first." }, redraw);
}

function askStop(link, redraw) {
  end(link, "stop", { force: !link.isReadable }, { title: `Stop link ${link.name}?`, confirm: "Stop", danger: true,
    text: `The source is not contacted. The keyspaces become writable and keep their entries${link.isReadable ? "" : ", which are incomplete"}.` }, redraw);
}

function end(link, action, request, dialog, redraw) {
  show({ ...dialog, field: { label: `Type the link's name, ${link.name}, to continue`, type: "text", must: link.name },
    run: async () => { outcome = (await act(`follow/${action}`, { name: link.name, ...request })).notes.join(" "); } }, redraw);
}

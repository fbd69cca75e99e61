// Routing, the page layout, and the alert shown when the serving silo does not respond.
import { dialog, unlock, lock } from "./actions.js";
import { browser } from "./browser.js";
import { cluster } from "./cluster.js";
import { keyspace, shard } from "./details.js";
import { poll, state } from "./data.js";
import { h, home, render } from "./dom.js";
import { recovery } from "./recovery.js";
import { clock, plural, seconds } from "./text.js";

const root = document.getElementById("root");

// The icon's address is relative, and the browser would resolve it again after each navigation.
const icon = document.querySelector("link[rel=icon]");
icon.setAttribute("href", icon.href);

function route() {
  const [kind, name] = location.pathname.slice(home.length).split("/").filter(Boolean).map(decodeURIComponent);
  if (kind === "shards") return { kind: "shard", shard: Number(name) };
  if (kind === "keyspaces") return { kind: "keyspace", name };
  return { kind: "cluster" };
}

function draw() {
  render(root, state.overview ? frame(state.overview) : boot());
  document.title = `${state.failedSince ? "⚠ " : ""}${titleOf(route())} · Grid`;
}

const titleOf = at => at.kind === "shard" ? `Shard ${at.shard}` : at.kind === "keyspace" ? at.name : state.overview?.cluster ?? "Cluster";

function boot() {
  const text = state.failedSince ? `This silo has not responded yet: ${state.failure}. Retrying …` : "Loading …";
  return [h("p", { key: "boot", class: "boot", role: "status" }, text), recovery(draw), dialog(draw)];
}

function frame(overview) {
  const at = route();
  const [mood, words] = health(overview);
  return [
    h("header", { key: "header", class: "bar" },
      h("a", { class: "brand", href: "/", "aria-label": "Grid, cluster overview" }, h("svg", { viewBox: "0 0 20 20", "aria-hidden": "true" },
        h("rect", { x: 1, y: 1, width: 8, height: 8, rx: 2 }), h("rect", { x: 11, y: 1, width: 8, height: 8, rx: 2, class: "dim" }),
        h("rect", { x: 1, y: 11, width: 8, height: 8, rx: 2, class: "dim" }), h("rect", { x: 11, y: 11, width: 8, height: 8, rx: 2 })), "Grid"),
      h("nav", { "aria-label": "Breadcrumb" },
        h("a", { href: "/", "aria-current": at.kind === "cluster" ? "page" : null }, overview.cluster),
        at.kind === "cluster" ? null : h("span", { class: "crumb", "aria-current": "page" }, titleOf(at))),
      h("span", { class: `pill ${mood}`, id: "health", role: "status" }, h("i", { "aria-hidden": "true" }, { good: "✓", warn: "!", bad: "✕" }[mood]), words),
      h("span", { class: "grow" }),
      h("span", { class: "served" }, "served by ", h("b", null, overview.servedBy), h("span", { class: "faint" }, ` ${overview.version}`)),
      overview.actions
        ? h("button", { type: "button", id: "lock", onclick: () => (state.unlocked ? lock(draw) : unlock(draw)) }, state.unlocked ? "Lock actions" : "Unlock actions …")
        : h("span", { class: "faint", title: "To enable actions, set Admin:Token for grid serve, or ActionPolicy for MapGridAdmin()" }, "read-only")),
    state.failedSince ? lost(overview) : null,
    recovery(draw),
    h("main", { key: "main", id: "main", class: state.failedSince ? "stale" : "" },
      at.kind === "shard" ? shard(at.shard, draw) : at.kind === "keyspace" ? keyspace(at.name, browser(at.name, draw), draw) : cluster(overview, draw)),
    h("footer", { key: "footer" }, [
      plural(overview.silos.length, "silo"),
      plural(overview.shards.length, "shard"),
      `target: ${plural(overview.replicas, "replica")} per shard`,
      `as of ${clock(overview.time)}`,
    ].join(" · ")),
    dialog(draw),
  ];
}

function health(overview) {
  const unserved = overview.shards.filter(one => one.primary < 0).length;
  if (unserved) return ["bad", `${plural(unserved, "shard")} not served`];
  if (overview.lost.length) return ["bad", `${plural(overview.lost.length, "silo")} lost`];
  const thin = overview.shards.filter(one => one.inSync <= overview.replicas).length;
  if (thin && !overview.developmentNote) return ["warn", `${plural(thin, "shard")} with too few copies`];
  const failing = overview.backingStores.filter(one => one.isFailing || one.problem).length;
  if (failing) return ["warn", `${plural(failing, "backing store")} failing`];
  return ["good", thin ? "All shards served" : "All shards served, all copies in sync"];
}

function lost(overview) {
  return h("div", { key: "lost", class: "alert bad", role: "alert", id: "unreachable" },
    h("b", null, `${overview.servedBy} has not responded`),
    ` for ${seconds((Date.now() - (state.answeredAt ?? state.failedSince)) / 1000)} (${state.failure}). The data shown is from ${clock(state.answeredAt)}. You can open this page on another silo. Retrying …`);
}

document.addEventListener("click", event => {
  const link = event.target.closest?.("a");
  if (!link || link.origin !== location.origin || link.hash || event.defaultPrevented || event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey) return;
  event.preventDefault();
  if (link.href !== location.href) history.pushState(null, "", link.href);
  arrive();
});
window.addEventListener("popstate", arrive);

let wake = () => {};
function arrive() {
  state.shard = state.keyspace = null;
  window.scrollTo(0, 0);
  draw();
  wake();
}

draw();
poll(route, draw, resume => { wake = resume; });

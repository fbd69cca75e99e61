// The actions, which the admin token or the application authorizes. The token is kept only in memory and is lost on reload.
import { act, state } from "./data.js";
import { h } from "./dom.js";
import { address, count } from "./text.js";

const pauseMs = 400, stepsMax = 900;
let open = null;

export function lock(redraw) { state.token = null; state.unlocked = false; redraw(); }

async function checkAccess(token) {
  state.token = token;
  try { await act("check"); } catch (failure) { state.token = null; throw failure; }
  state.unlocked = true;
}

export function unlock(redraw) {
  if (!(state.overview ?? state.recovery).actionsNeedToken) {
    show({ title: "Unlock actions", confirm: "Unlock", run: () => checkAccess(null),
      text: "The application checks whether you may move shards, drain silos and accept data loss." }, redraw);
    return;
  }
  show({ title: "Unlock actions", confirm: "Unlock", text: "Moving shards, draining silos and accepting data loss require the admin token (Admin:Token in the silo configuration). The token is kept until you reload this page.",
    field: { label: "Admin token", type: "password" },
    run: token => checkAccess(token.trim()) }, redraw);
}

export function askDrain(silo, redraw) {
  const draining = !silo.draining;
  show({ title: draining ? `Drain ${silo.name}?` : `Cancel the drain of ${silo.name}?`, confirm: draining ? "Drain" : "Resume silo",
    text: draining ? `Its ${silo.primaries} primaries are handed over and its ${silo.replicas} replicas are moved to other silos where possible. Clients see no errors. The silo stays in the cluster, empty and not ready, until you resume or stop it.`
      : "The silo accepts primaries and replicas again, and rebalancing moves its share of shards back to it.",
    run: () => drain(silo, draining, false, redraw) }, redraw);
}

async function drain(silo, draining, force, redraw) {
  const answer = await act("drain", { silo: silo.address, draining, force });
  if (answer.canForce) {
    show({ title: `Drain ${silo.name} anyway?`, confirm: "Drain anyway", danger: true, text: `The drain was ${answer.problem}.`,
      run: () => drain(silo, draining, true, redraw) }, redraw);
  } else if (answer.problem) {
    throw new Error(answer.problem);
  }
}

export function askMove(shard, redraw) {
  const overview = state.overview, at = overview.shards[shard];
  const targets = overview.silos.filter((silo, place) => place !== at.primary && silo.state === "Active" && !silo.draining);
  show({ title: `Move the primary of shard ${shard}`, confirm: "Move",
    text: "The primary is handed over to the selected silo without client errors. If that silo has no copy, a full sync creates one first, which replaces the old primary's copy. The primary stays pinned there, and rebalancing distributes the other shards around it.",
    field: { label: "Target silo", options: targets.map(silo => [silo.address, silo.name]) },
    run: async (silo, tell) => {
      for (let step = 0; step < stepsMax; step++) {
        const progress = await act("move", { shard, silo });
        if (progress.problem) throw new Error(progress.problem);
        if (progress.done) return;
        tell(progress.phase);
        await new Promise(done => setTimeout(done, pauseMs));
      }
      throw new Error("timed out; check the shard's copies");
    } }, redraw);
}

export async function askLoss(shard, redraw) {
  let plan;
  try { plan = await act("plan-loss", { shard }); } catch (failure) { plan = { obstacle: failure.message }; }
  if (plan.obstacle) {
    show({ title: `The loss of shard ${shard} cannot be accepted`, text: `${plan.obstacle}.`, confirm: null }, redraw);
    return;
  }
  show({ title: `Accept the loss of shard ${shard}?`, confirm: "Accept the loss", danger: true,
    text: `The last in-sync copies were on ${plan.lostSilos.map(address).join(", ")}; none of them is available. ${plan.empty
      ? "No running silo has a complete copy, so the shard would restart empty and lose all its data."
      : `The best surviving copy is on ${address(plan.silo)}: ${count(plan.entries)} entries${plan.unapplied ? ` and ${count(plan.unapplied)} unapplied mutations` : ""}, up to mutation ${count(plan.offset)} of epoch ${plan.epoch}. All later writes, acknowledged or not, are lost.`}${restorable(plan)}${affected(plan.transactions)}`,
    field: { label: `Type the shard's number, ${shard}, to continue`, type: "text", must: String(shard) },
    run: async () => { const report = await act("accept-loss", { shard }); if (report.obstacle) throw new Error(report.obstacle); } }, redraw);
}

function restorable(plan) {
  if (!plan.stoppedDisks?.length) return "";
  const silos = plan.stoppedDisks.map(address).join(", ");
  return ` The shard can still be restored from the disks of ${silos}. Start those silos instead, unless the disks are gone.`;
}

function affected(report) {
  if (!report) return "";
  const named = report.inDoubt.length ? ` These unfinished ones are affected, and release their locks: ${report.inDoubt.map(one => one.id).join(", ")}${report.hasMore ? " and more" : ""}.` : "";
  return ` Transactions across shards can lose their part on this shard, and keep the others.${named}`;
}

export function show(what, redraw) {
  open = { ...what, value: what.field?.options?.[0]?.[0] ?? "", busy: false, told: "", problem: "", before: document.activeElement };
  redraw();
  const box = document.getElementById("dialog");
  if (!box.open) box.showModal();
  box.querySelector("input, select, button")?.focus();
}

function close(redraw) {
  const before = open?.before;
  open = null;
  document.getElementById("dialog")?.close();
  redraw();
  before?.focus?.();
}

async function run(redraw) {
  const mine = open;
  mine.busy = true;
  mine.problem = "";
  redraw();
  try {
    await mine.run(mine.value, text => { mine.told = text; redraw(); });
    if (open === mine) close(redraw);
  } catch (failure) {
    mine.problem = failure.message;
    mine.busy = false;
    redraw();
  }
}

/** Renders the dialog, which is empty when no action is open. */
export function dialog(redraw) {
  const now = open;
  const ready = now && !now.busy && (!now.field || (now.field.must ? now.value.trim() === now.field.must : now.value));
  return h("dialog", { key: "dialog", id: "dialog", "aria-labelledby": "dialog-title", oncancel: event => { event.preventDefault(); close(redraw); } }, now ? h("form", { onsubmit: event => { event.preventDefault(); if (ready) run(redraw); } },
    h("h2", { id: "dialog-title" }, now.title), h("p", null, now.text),
    now.field ? h("label", null, now.field.label, now.field.options
      ? h("select", { id: "dialog-field", onchange: event => { now.value = event.target.value; redraw(); } }, now.field.options.map(([value, name]) => h("option", { key: value, value }, name)))
      : h("input", { id: "dialog-field", type: now.field.type, autocomplete: "off", spellcheck: "false", oninput: event => { now.value = event.target.value; redraw(); } })) : null,
    h("p", { class: "told", role: "status" }, now.problem ? h("b", { class: "bad-text" }, `Failed: ${now.problem}.`) : now.busy ? now.told || "Working …" : ""),
    h("div", { class: "actions" },
      h("button", { type: "button", onclick: () => close(redraw) }, now.confirm ? "Cancel" : "Close"),
      now.confirm ? h("button", { type: "submit", id: "dialog-confirm", class: now.danger ? "danger" : "first", disabled: !ready }, now.confirm) : null)) : null);
}

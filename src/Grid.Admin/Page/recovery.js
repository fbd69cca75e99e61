// Recovery from a permanent loss: renewing the metadata, and accepting the loss of all shards without a primary.
import { show, unlock } from "./actions.js";
import { act, state } from "./data.js";
import { h } from "./dom.js";
import { count, plural } from "./text.js";

// The silo accepts this many shards concurrently, so each request ends within its timeout.
const shardsPerRequest = 32;

/** Renders the alert for a lost quorum or for shards without a primary. It doesn't depend on the overview, which may need the quorum. */
export function recovery(redraw) {
  if (state.recovery?.isQuorumLost) {
    return alert("no-quorum", "The cluster metadata has no quorum. ",
      "Silos cannot join and shards cannot fail over. Restart the missing silos. " +
        "If they have permanently lost their state, renew the metadata. ",
      "Renew the metadata …", askRenewal, redraw);
  }
  const unserved = state.overview?.shards.filter(one => one.primary < 0).length;
  if (!unserved || !state.unlocked) return null;
  return alert("unserved", `${plural(unserved, "shard")} not served. `,
    "If the silos with their in-sync copies are permanently lost, accept the loss. ", "Accept the losses …", askLosses, redraw);
}

function alert(id, title, text, label, ask, redraw) {
  const button = state.unlocked ? h("button", { type: "button", class: "danger", onclick: () => ask(redraw) }, label)
    : (state.overview ?? state.recovery).actions ? h("button", { type: "button", onclick: () => unlock(redraw) }, "Unlock actions …") : null;
  return h("div", { key: id, id, class: "alert bad", role: "alert" }, h("b", null, title), text, button);
}

async function askRenewal(redraw) {
  const plan = await act("plan-renewal").catch(failure => ({ obstacle: failure.message }));
  if (plan.obstacle) {
    show({ title: "The metadata cannot be renewed", text: `${plan.obstacle}.`, confirm: null }, redraw);
    return;
  }
  const lost = plan.lostVoters.length;
  show({ title: "Renew the metadata?", confirm: "Renew", danger: true, text: plan.description,
    field: { label: `Type the number of voters to remove, ${lost}, to continue`, type: "text", must: String(lost) },
    run: () => act("renew") }, redraw);
}

async function askLosses(redraw) {
  const plans = await act("plan-losses").catch(failure => [{ obstacle: failure.message }]);
  const lost = plans.filter(plan => !plan.obstacle);
  if (!lost.length) {
    show({ title: "No loss can be accepted", text: `${plans[0]?.obstacle ?? "All shards have a primary"}.`, confirm: null }, redraw);
    return;
  }
  show({ title: `Accept the loss of ${plural(lost.length, "shard")}?`, confirm: "Accept the loss", danger: true, text: describe(lost),
    field: { label: `Type the number of shards, ${lost.length}, to continue`, type: "text", must: String(lost.length) },
    run: (_, tell) => accept(lost.map(plan => plan.shard), tell) }, redraw);
}

function describe(lost) {
  const kept = lost.filter(plan => !plan.isEmpty), empty = lost.length - kept.length;
  const entries = kept.reduce((all, plan) => all + plan.entries, 0);
  const restorable = lost.filter(plan => plan.stoppedDisks?.length).length;
  return [
    empty ? `${plural(empty, "shard")} would restart empty and lose all data, because no running silo has a complete copy.` : "",
    kept.length ? `${plural(kept.length, "shard")} would resume from the best surviving copy, ${count(entries)} entries in total.` : "",
    kept.length ? "All later writes, acknowledged or not, are lost." : "",
    restorable ? `${plural(restorable, "shard")} can still be restored by starting the stopped silos, unless their disks are gone.` : "",
    "Transactions across shards can lose their part on these shards, and keep the others.",
  ].filter(Boolean).join(" ");
}

async function accept(shards, tell) {
  const refused = [];
  for (let done = 0; done < shards.length; done += shardsPerRequest) {
    tell(`${done} of ${shards.length} …`);
    const results = await act("accept-losses", { shards: shards.slice(done, done + shardsPerRequest) });
    refused.push(...results.filter(result => result.obstacle));
  }
  if (refused.length)
    throw new Error(`${refused.length} of ${shards.length} shards were left unchanged; shard ${refused[0].shard}: ${refused[0].obstacle}`);
}

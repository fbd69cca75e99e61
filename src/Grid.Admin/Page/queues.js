// The status of work queues and durable streams, and the dead letters of one of them. Stored data only ever becomes text nodes.
import { show } from "./actions.js";
import { act, ask, state } from "./data.js";
import { h } from "./dom.js";
import { queueContents } from "./queue-contents.js";
import { count, seconds } from "./text.js";
import { button, visible } from "./values.js";

const periodMs = 2000, pageSize = 25, kinds = { jobs: "work queue", stream: "durable streams" };
let reports = [], failure = "", nextAt = 0, letters = null;

/** Polls apart from the rest of the page, because a queue's shard may have no primary. */
async function refresh(redraw) {
  if (performance.now() < nextAt) return;
  nextAt = Infinity;
  try { reports = await ask("/api/queues"); failure = ""; } catch (error) { failure = `The status is out of date: ${error.message}.`; }
  nextAt = performance.now() + periodMs;
  redraw();
}

/** Renders all queues, or the queue of one keyspace with its dead letters. */
export function queues(keyspace, redraw) {
  if (!state.unlocked || letters?.keyspace !== keyspace) letters = null;
  if (!state.overview.hasQueues) return null;
  refresh(redraw);
  const shown = reports.filter(one => keyspace === null || one.keyspace === keyspace);
  if (!shown.length && (keyspace !== null || !failure)) return null;
  return h("section", { key: "queues", id: "queues", "aria-labelledby": "queues-title" },
    h("div", { class: "head" }, h("h2", { id: "queues-title" }, keyspace === null ? "Queues" : "Queue"),
      h("span", { class: "note bad-text", role: "status" }, failure)),
    table("queue-status", ["Name", "Kind", "Lag", "Oldest", "Running", "Delayed", "Dead letters"], shown.map(statusRow)),
    keyspace === null ? null : queueContents(shown[0], table, redraw),
    keyspace === null ? null : deadLetters(keyspace, redraw));
}

function statusRow({ kind, name, keyspace, status, error }) {
  const optional = value => value === undefined ? "–" : count(value);
  return h("tr", { key: keyspace },
    h("th", { scope: "row" }, h("a", { href: `/keyspaces/${encodeURIComponent(keyspace)}` }, name)), h("td", null, kinds[kind] + (status?.isPaused ? ", paused" : "")),
    !status ? h("td", { colspan: 5, class: "bad-text wraps" }, error) : [
      [count(status.lag), status.oldestAgeSeconds ? seconds(status.oldestAgeSeconds) : "–", optional(status.running), optional(status.delayed)]
        .map(text => h("td", null, text)),
      h("td", { class: status.deadLetters ? "bad-text" : "" }, count(status.deadLetters))]);
}

function deadLetters(keyspace, redraw) {
  const access = state.overview.actions ? state.overview.dataAccess : "None";
  if (access === "None" || !state.unlocked) {
    return h("p", { class: "note" }, access === "None"
      ? "Jobs, subscriptions and dead letters are stored data, so listing them needs access to the data browser." : "Unlock actions to list the queue's contents.");
  }
  const load = async cursor => {
    try { letters = { keyspace, at: cursor, ...await act("data/dead-letters", { keyspace, cursor, limit: pageSize }) }; }
    catch (error) { letters = { keyspace, error: error.message }; }
    redraw();
  };
  const change = (action, id, dialog) => show({ ...dialog, run: async () => {
    await act(`data/${action}`, { keyspace, id });
    await load(letters?.at);
  } }, redraw);
  const row = ({ id, failedAt, subject, error, errorDetails, payload }) => h("tr", { key: id },
    h("th", { scope: "row" }, id), h("td", null, new Date(failedAt).toLocaleString()),
    [visible(subject), withTrace(error, errorDetails), visible(payload.text)].map(content => h("td", { class: "wraps" }, h("div", null, content))),
    h("td", null, access !== "Write" ? null : [
      button("Replay …", () => change("replay", id, { title: `Replay ${id}?`, confirm: "Replay", text: "It is delivered again." })), " ",
      button("Discard …", () => change("discard", id, { title: `Discard ${id}?`, confirm: "Discard", danger: true, text: "It is deleted permanently." }))]));
  return [
    h("div", { key: "letter-actions", class: "actions" },
      button("List dead letters", () => load(), { id: "list-dead-letters" }),
      letters?.cursor ? button("Next page", () => load(letters.cursor), { id: "next-dead-letters" }) : null,
      h("span", { class: letters?.error ? "note bad-text" : "note", role: "status" }, letters?.error ?? (letters?.items.length === 0 ? "No dead letters." : ""))),
    letters?.items?.length ? table("dead-letters", ["ID", "Failed", "Job or stream", "Error", "Payload", "Actions"], letters.items.map(row)) : null];
}

const withTrace = (error, trace) => !trace ? visible(error)
  : h("details", null, h("summary", null, visible(error)), trace.split(/\r?\n/).map(line => h("div", null, visible(line))));

export const table = (id, headings, rows) => h("div", { key: id, id, class: "scroll" }, h("table", null,
  h("thead", null, h("tr", null, headings.map(heading => h("th", { key: heading, scope: "col" }, heading)))), h("tbody", null, rows)));

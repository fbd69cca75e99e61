// The subscriptions of a durable stream provider, or the jobs and schedules of a work queue. Stored data only ever becomes text nodes.
import { show } from "./actions.js";
import { act, state } from "./data.js";
import { h } from "./dom.js";
import { count, seconds } from "./text.js";
import { button, field, visible } from "./values.js";

const limit = 50, shownRuns = 3, checkpointMs = 600;
let view = null;

const cell = text => h("td", null, text);
const stored = text => h("td", { class: "wraps" }, h("div", null, visible(text ?? "–")));
const time = text => cell(new Date(text).toLocaleString());

export function queueContents({ kind, keyspace, status }, table, redraw) {
  const access = state.overview.actions && state.unlocked ? state.overview.dataAccess : "None";
  if (access === "None" || view?.keyspace !== keyspace) view = { keyspace, filter: "" };
  if (access === "None") return null;
  const mine = view, isStream = kind === "stream", noun = isStream ? "subscriptions" : "jobs";
  const load = async (notice = "") => {
    mine.query = { [isStream ? "stream" : "id"]: mine.filter || undefined };
    try { Object.assign(mine, { result: await act(`data/${noun}`, { keyspace, limit, ...mine.query }), error: notice }); }
    catch (error) { Object.assign(mine, { result: null, error: error.message }); }
    redraw();
  };
  const action = (label, name, id, dialog) => access !== "Write" ? null : [button(`${label} …`, () => show({ confirm: label, ...dialog, run: async value => {
    const request = { keyspace, id, stream: mine.query?.stream, time: value ? new Date(value).toISOString() : undefined };
    const { warning } = await act(`data/${name}`, request);
    // The listing of subscriptions shows a change after the next checkpoint.
    if (isStream) await new Promise(resolve => setTimeout(resolve, checkpointMs));
    await load(warning && `Warning: ${warning}`);
  } }, redraw), { "data-action": name }), " "];
  const items = isStream ? mine.result : mine.result?.jobs;
  const running = mine.result?.running ?? [];
  const note = items?.length === 0 && !running.length ? `No ${noun}.`
    : [items?.length, running.length].includes(limit) ? `These are the first ${limit}.` : "";
  return h("div", { key: "queue-contents", id: "queue-contents" },
    h("div", { key: "actions", class: "actions" },
      field(isStream ? "Stream " : "Job ", mine, "filter", { id: "queue-filter", placeholder: isStream ? "namespace/key (optional)" : "ID or key (optional)" }),
      button(`List ${noun}`, () => load(), { id: "list-contents" }),
      isStream ? null : pauseAction(status, action),
      h("span", { class: mine.error ? "note bad-text" : "note", role: "status" }, mine.error || note)),
    !running.length ? null : table("running-jobs", ["Running job", "Worker", "For", "Attempts", "Last error", "Payload", "Actions"],
      running.map(one => runningRow(one, action))),
    !items?.length ? null : isStream
      ? table("subscriptions", ["Stream", "Consumer", "Lag", "Oldest", "Attempts", "Last error", "Actions"], items.map(one => subscriptionRow(one, action)))
      : table("jobs", ["ID", "State", "Due", "Attempts", "Last error", "Payload", "Actions"], items.map(one => jobRow(one, action))),
    !mine.result?.schedules?.length ? null
      : table("schedules", ["Recurring job", "Cron", "Time zone", "If missed", "Next", "Last runs", "Actions"],
        mine.result.schedules.map(one => scheduleRow(one, action))));
}

const pauseAction = (status, action) => status?.isPaused
  ? action("Resume", "resume", undefined, { title: "Resume the queue?", text: "Workers receive jobs again." })
  : action("Pause", "pause", undefined, { title: "Pause the queue?", text: "Workers finish their jobs and receive no more. Producers can still add jobs." });

const subscriptionRow = ({ id, stream, consumer, implicitType, lag, oldestAgeSeconds, attempts, lastError }, action) => h("tr", { key: id },
  stored(stream), stored(consumer), cell(count(lag)), cell(lag ? seconds(oldestAgeSeconds) : "–"), cell(count(attempts)), stored(lastError),
  h("td", null,
    lag ? action("Skip", "skip", id, { title: "Skip the oldest event?", text: "It becomes a dead letter, and the subscription continues." }) : null,
    action("Rewind", "rewind", id, { title: "Rewind the subscription?", text: "Its retained events are delivered again.",
      field: { label: "From (your local time)", type: "datetime-local" } }),
    action("Remove", "unsubscribe", id, { title: "Remove the subscription?", danger: true,
      text: `Its undelivered events are discarded.${implicitType ? " It is implicit, so it continues with new events." : ""}` }),
    implicitType && lastError ? action("Retire type", "retire", implicitType, { title: `Retire ${visible(implicitType)}?`, danger: true,
      text: "If no running silo has this grain class, all its implicit subscriptions end, and their undelivered events are discarded." }) : null));

const jobRow = ({ id, state: stage, dueAt, attempts, lastError, payload }, action) => h("tr", { key: id },
  h("th", { scope: "row" }, id), cell(stage), time(dueAt), cell(count(attempts)), stored(lastError), stored(payload),
  h("td", null, stage === "DeadLetter" ? null : cancelAction(id, action)));

const runningRow = ({ id, worker, durationSeconds, attempts, lastError, payload }, action) => h("tr", { key: id },
  h("th", { scope: "row" }, id), stored(worker), cell(seconds(durationSeconds)), cell(count(attempts)), stored(lastError), stored(payload),
  h("td", null, cancelAction(id, action)));

const cancelAction = (id, action) => action("Cancel job", "cancel", id, { title: `Cancel ${id}?`, danger: true,
  text: "It is deleted permanently. If it is running, its handler's token is canceled." });

const runLine = ({ outcome, finishedAt, lastError }) => h("div", { class: outcome === "Failed" ? "bad-text" : "" },
  `${outcome}, ${new Date(finishedAt).toLocaleString()}`, outcome === "Failed" ? `: ${visible(lastError ?? "")}` : null);

const scheduleRow = ({ name, cron, timeZone, missed, preventOverlap, nextAt, lastRuns }, action) => h("tr", { key: name },
  stored(name), stored(cron), stored(timeZone), cell(preventOverlap ? `${missed}, no overlap` : missed), time(nextAt),
  h("td", { class: "wraps" }, lastRuns.length ? lastRuns.slice(0, shownRuns).map(runLine) : "–"),
  h("td", null,
    action("Run now", "trigger", name, { title: `Run ${visible(name)} now?`, text: "It adds one job, and keeps its next occurrence." }),
    action("Delete", "unschedule", name, { title: `Delete ${visible(name)}?`, danger: true, text: "It adds no more jobs." })));

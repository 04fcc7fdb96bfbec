/* The broker's tables. A column of the kind "wide" is hidden on a phone, and what is "narrow" shows only there. */
import { badge, html, soft } from "./dom.js";
import { NONE, amount, dateTime, duration, loss, memory, metric, percent, plural, shortKey, whole } from "./format.js";

const link = (href, text, kind) => html("a", { href, class: kind, title: text }, text);
const keyLink = (href, name, key) => link(href, name || shortKey(key), name ? "clip" : "clip key");
const below = (...content) => html("div", { class: "narrow soft clip" }, content);
const code = (text) => html("code", {}, text);
const note = (title, ...text) => [html("h2", {}, title), html("p", {}, text)];
const number = (title, field, text, kind = "wide") =>
  ({ title, field, kind: `number ${kind}`, cell: (row) => (Number(row[field]) ? text(row[field]) : soft(NONE)) });
const lossColumn = (title, field, kind) =>
  ({ title, field, kind: `number ${kind}`, cell: (job) => (job[field] === null ? soft(NONE) : loss(job[field])) });
export const stateOf = (row) =>
  row.waits_for_budget ? "unfunded" : row.state === "done" && row.doubtful_steps > 0 ? "doubtful" :
    row.state === "banned" ? row.state : row.activity ?? row.state;
const labelColumn = { title: "Label", field: "label", kind: "wide owner",
  cell: ({ label }) => html("span", { class: "clip", title: label }, label || soft(NONE)) };
const stateColumn = (kind) => ({ title: "State", field: "state", kind, cell: (row) => badge(stateOf(row)) });

export const workerName = (worker) => worker.label || worker.name || shortKey(worker.key);
const machineText = ({ label, activity, activity_why: why }) => `${label || "A machine"} is ${activity}${why && `: ${why}`}`;
/* The badge speaks for a single machine, and a key that has left has a note of its own. */
export const machineNotes = ({ machines, activity, activity_why: why }) =>
  (machines.length > 1 ? machines.map(machineText) : activity !== "gone" && why ? [why] : [])
    .map((text) => html("div", { class: "soft setback" }, text));
export const ownerLink = (job) => keyLink(`#/jobs?filter=${job.owner.slice(0, 16)}`, job.owner_name, job.owner);
export const progressBar = (job) =>
  html("progress", { class: job.state, max: 1, value: job.progress, "aria-label": "Progress" });
/* Why a job shows fewer steps than it did. A broker does not know what a failover has cost it. */
const mostSteps = new Map();
export function setbackNote(job) {
  mostSteps.set(job.id, Math.max(job.step, mostSteps.get(job.id) ?? 0));
  const why = job.setback || (job.step < mostSteps.get(job.id) && "it went back, because a worker or the broker lost the later state");
  return why && html("div", { class: "soft setback" }, why);
}
export const isPaid = (summary) => summary.price !== "0" || summary.ledger.issued !== "0";

const jobs = (summary, picker) => ({
  name: "jobs", key: "id", states: ["running", "done", "failed", "diverged", "cancelled"],
  hint: "Name, owner or id",
  empty: note("No jobs yet", "Submit one with ", code("gradmill submit job.json"), "."),
  columns: [
    { title: "Compare", kind: "pick", cell: picker },
    { title: "Job", field: "name", kind: "main", cell: (job) => [link(`#/jobs/${job.id}`, job.name, "clip"),
      below(html("span", { class: `state ${stateOf(job)}` }, stateOf(job)),
        job.state === "running" && ` ${Math.floor(100 * job.progress)} %`, ` · ${job.owner_name || shortKey(job.owner)}`)] },
    { title: "ID", field: "id", kind: "wide extra", cell: (job) => html("span", { class: "key soft" }, shortKey(job.id)) },
    { title: "Owner", field: "owner_name", kind: "wide owner", cell: ownerLink },
    stateColumn("wide"),
    { title: "Progress", field: "progress", kind: "wide",
      cell: (job) => [progressBar(job), soft(`${whole(job.step)} / ${whole(job.steps)}${job.replicas > 0 ? " rounds" : ""}`),
        setbackNote(job)] },
    lossColumn("Loss", "loss", ""),
    lossColumn("Validation", "loss_validation", "wide"),
    number("Time left", "seconds_left", duration, "wide extra"),
    isPaid(summary) && number(`Cost (${summary.currency})`, "cost", amount),
  ],
});

const workers = (summary) => ({
  name: "workers", key: "key", states: ["computing", "idle", "resting", "paused", "off-hours", "gone", "banned"],
  hint: "Name, label, GPU or key",
  empty: note("No workers yet", summary.closed ? ["Invite one with ", code("gradmill invite --role worker")] :
    ["Start one with ", code("gradmill worker")], "."),
  columns: [
    { title: "Worker", field: "name", kind: "main", cell: (worker) => [
      html("div", { class: "beside" }, keyLink(`#/workers/${worker.key}`, worker.name, worker.key),
        worker.house && badge("trusted")), below([worker.label, worker.hardware].filter(Boolean).join(" · ")),
      worker.left_why && html("div", { class: "soft setback" }, `Left ${dateTime(worker.left_unix_ms)}: ${worker.left_why}`),
      machineNotes(worker),
      worker.trouble && html("div", { class: "trouble setback" }, worker.trouble)] },
    labelColumn,
    { ...stateColumn(""), field: "activity" },
    { title: "Devices", field: "hardware", kind: "wide main",
      cell: ({ hardware }) => html("span", { class: "clip", title: hardware }, hardware || soft(NONE)) },
    { title: "Version", field: "version", kind: "wide extra", cell: ({ version }) => version || soft(NONE) },
    number("Memory", "memory_bytes", memory),
    { title: "Computing", field: "computing_share", kind: "number wide",
      cell: ({ computing_share: share }) => (share === null ? soft(NONE) : percent(share)) },
    number("Speed on jobs", "job_flops_per_s", (rate) => metric(rate, "FLOP/s")),
    number("Tasks done", "tasks_done", whole),
    number("Dropped", "tasks_dropped", whole, "wide extra"),
    isPaid(summary) && number(`Earned (${summary.currency})`, "earned", amount),
  ],
});

const buyers = (summary) => ({
  name: "buyers", key: "key", states: ["active", "idle"], hint: "Name or key",
  empty: note("No buyers yet", "Everybody who has submitted a job is listed here."),
  columns: [
    { title: "Buyer", field: "name", kind: "main", cell: (buyer) =>
      [ownerLink({ owner: buyer.key, owner_name: buyer.name }), below(plural(buyer.jobs, "job"))] },
    stateColumn("wide"),
    number("Running", "jobs_running", whole, ""),
    number("Jobs", "jobs", whole),
    number("Weight", "weight", whole),
    { title: "Recent usage", field: "usage_share", kind: "number", cell: (buyer) => [
      html("progress", { class: "wide running", max: 1, value: buyer.usage_share, "aria-label": "Share of recent usage" }),
      html("span", { class: "percent" }, percent(buyer.usage_share))] },
    number("Staged", "staged_bytes", memory, "wide extra"),
    isPaid(summary) && number(`Cost (${summary.currency})`, "cost", amount),
  ],
});

const members = () => ({
  name: "members", key: "key", states: ["active", "banned"], hint: "Name, label, role or group",
  empty: note("No members yet", "Invite somebody with ", code("gradmill invite"), "."),
  columns: [
    { title: "Member", field: "name", kind: "main", cell: (member) =>
      [html("span", { class: "clip" }, member.name || shortKey(member.key)), below(member.roles)] },
    { title: "Key", field: "key", kind: "wide", cell: ({ key }) => html("span", { class: "key soft" }, shortKey(key)) },
    labelColumn,
    stateColumn(""),
    { title: "Roles", field: "roles", kind: "wide", cell: (member) => member.roles },
    { title: "Groups", field: "groups", kind: "wide main",
      cell: ({ groups }) => html("span", { class: "clip" }, groups.replaceAll(",", ", ") || soft(NONE)) },
    { title: "Vouched", field: "vouched", kind: "wide", cell: ({ vouched }) => vouched ? "yes" : soft(NONE) },
    number("Joined", "joined_unix_ms", dateTime),
  ],
});

export const TABLES = { jobs, workers, buyers, members };

/* The broker's page. Everything after the '#' of its address says what it shows, so that every view can be linked. */
import { swatch } from "./chart.js";
import { TABLES, isPaid, machineNotes, ownerLink, setbackNote, stateOf, workerName } from "./columns.js";
import { badge, facts, follow, html, load, panel, render, soft } from "./dom.js";
import { dateTime, loss, memory, metric, money, percent, plural, shortKey, whole } from "./format.js";
import { jobView, lossDraw, lossPanel, lossSeries, unitOf, zoomOf } from "./job.js";
import { tablePath, tableView } from "./table.js";

const COMPARED_MAX = 8, CURVES_KEPT_MS = 30000;
const view = document.getElementById("view");
const picked = new Set(); /* ids of jobs to compare */
const lastQuery = new Map(); /* of each table, to return to */
let curvesKept = new Map();

function route() {
  const [path, query] = location.hash.replace(/^#\/?/, "").split("?");
  const [section, id] = path.split("/");
  return { path, section: section || "jobs", id, query: new URLSearchParams(query) };
}

/* Sets arguments of the address; "" removes one. */
function change(values) {
  const { path, query } = route();
  for (const [name, value] of Object.entries(values)) value === "" ? query.delete(name) : query.set(name, value);
  history.replaceState(null, "", `#/${path}?${query}`.replace(/\?$/, ""));
  refresh();
}

const tableLink = (name) => `#/${name}?${lastQuery.get(name) ?? ""}`.replace(/\?$/, "");
const title = (section, ...content) => html("div", { class: "heading" },
  html("a", { href: tableLink(section) }, `‹ All ${section}`), html("h1", {}, content));
const missing = (text) => ({ title: "Not found", content: html("section", { class: "panel empty" },
  html("h1", {}, "Not found"), html("p", {}, text, " ", html("a", { href: "#/" }, "Show all jobs"))) });
const explanation = (text) => text && panel("Explanation", html("pre", {}, text.trim()));

/* ---- tables ---- */

function tiles(summary) {
  const { currency } = summary;
  return facts("tiles", [
    ["Jobs running", whole(summary.jobs_running),
      `of ${plural(summary.jobs_known, "job")}${summary.jobs_unfunded ? `, ${whole(summary.jobs_unfunded)} unfunded` : ""}`],
    ["Workers online", whole(summary.workers_online), plural(summary.devices_online, "device")],
    ["Device memory", memory(summary.memory_bytes), "of these workers"],
    summary.price !== "0" ? ["Price", money(summary.price, currency), "per TFLOPS-hour"] : ["Price", "Free"],
  ]);
}

function ledger({ ledger, currency }) {
  const names = { issued: "Issued", free: "Available", held: "In escrow", jobs: "In job budgets", bonds: "In stakes",
    house: "Operator's account" };
  return panel("Ledger", facts("facts", Object.entries(names).map(([key, name]) => [name, money(ledger[key], currency)])));
}

const picker = (job) => html("label", {}, html("input", {
  type: "checkbox", "aria-label": `Compare ${job.name}`, checked: picked.has(job.id),
  disabled: picked.size >= COMPARED_MAX && !picked.has(job.id),
  onchange: (event) => {
    event.target.checked ? picked.add(job.id) : picked.delete(job.id);
    refresh();
  },
}));

const compareBar = () => html("div", { class: "compare", "data-key": "compare" },
  html("span", {}, `${picked.size} selected${picked.size === COMPARED_MAX ? " (the most)" : ""}`),
  html("a", { class: "button primary", href: `#/compare?jobs=${[...picked].join(",")}` }, "Compare"),
  html("button", { onclick: () => { picked.clear(); refresh(); } }, "Clear"));

async function tablePage({ section, query }) {
  const data = await load(tablePath(section, query));
  lastQuery.set(section, `${query}`);
  return (summary) => ({
    title: section[0].toUpperCase() + section.slice(1),
    content: [html("h1", { class: "unseen" }, section), tiles(summary),
      tableView(TABLES[section](summary, picker), data, query, change),
      section === "jobs" && picked.size > 0 && compareBar(), section === "buyers" && isPaid(summary) && ledger(summary)],
  });
}

/* ---- jobs ---- */

/* The jobs that exist, with their curves, which are fetched again only when the job has moved. */
async function jobsLoad(ids, query) {
  const zoom = zoomOf(query), kept = new Map();
  const jobs = await Promise.all(ids.map(async (id) => {
    const job = await load(`v1/jobs/${encodeURIComponent(id)}`);
    if (job === null) return null;
    const path = `v1/curves/${job.id}${zoom ? `?from=${zoom[0]}&to=${zoom[1]}` : ""}`;
    /* An evaluation of an earlier step can arrive without changing any of the job's figures. */
    const period = job.state === "running" && Math.floor(Date.now() / CURVES_KEPT_MS);
    const version = [path, period, job.step, job.loss, job.loss_validation, job.rewinds, job.doubtful_steps, job.assurance].join();
    const curves = curvesKept.get(version) ?? await load(path);
    kept.set(version, curves);
    return curves && { ...curves, ...job };
  }));
  curvesKept = kept;
  return jobs.filter(Boolean);
}

async function jobPage({ id, query }) {
  const [[job], story] = await Promise.all([jobsLoad([id], query), load(`v1/explain/${encodeURIComponent(id)}`)]);
  if (job === undefined) return () => missing("The broker has no such job. It forgets jobs some time after they end.");
  return ({ currency }) => {
    const { content, after } = jobView(job, { query, change, currency, owner: ownerLink(job), linked: true });
    return { title: job.name, content: [title("jobs", job.name, " ", badge(stateOf(job))), content, explanation(story)], after };
  };
}

function runsTable(jobs, zoomed) {
  const best = (job) => job.validation.reduce((low, [, value]) => (low === null || (value ?? low) < low ? value : low), null);
  const cells = (tag, values) => values.map((value, i) => html(tag,
    { class: ["main", "wide owner", "wide", "number wide", "number", "number"][i] }, value));
  return html("table", { "aria-label": "Compared jobs" },
    html("thead", {}, html("tr", {}, cells("th", ["Job", "Owner", "State", unitOf(jobs), "Loss",
      zoomed ? "Best validation shown" : "Best validation"]))),
    html("tbody", {}, jobs.map((job, color) => html("tr", { "data-key": job.id }, cells("td", [
      html("div", { class: "beside" }, swatch({ color }), html("a", { class: "clip", href: `#/jobs/${job.id}` }, job.name)),
      ownerLink(job), badge(stateOf(job)), [whole(job.step), setbackNote(job)], loss(job.loss), loss(best(job))])))));
}

async function comparePage({ query }) {
  const ids = [...new Set((query.get("jobs") ?? "").split(",").filter(Boolean))].slice(0, COMPARED_MAX);
  const jobs = await jobsLoad(ids, query);
  if (jobs.length === 0) return () => missing("The broker has none of these jobs.");
  return () => ({
    title: "Comparison",
    content: [title("jobs", `Comparison of ${plural(jobs.length, "job")}`),
      jobs.length < ids.length && soft(`The broker no longer has ${plural(ids.length - jobs.length, "other job")}.`),
      lossPanel(query, change, html("div", { class: "legend" }, html("span", {}, swatch({ color: "none" }), "Training"),
        html("span", {}, swatch({ color: "none", dashed: true }), "Validation"))),
      html("section", { class: "panel list", "data-key": "runs" }, runsTable(jobs, zoomOf(query)))],
    after: () => lossDraw(jobs, jobs.flatMap((job, color) => lossSeries(job, color, query, true)), query, change),
  });
}

/* ---- the rest ---- */

async function workerPage({ id }) {
  const key = encodeURIComponent(id);
  const [{ rows }, story] = await Promise.all([load(`v1/workers?filter=${key}`), load(`v1/explain/${key}`)]);
  const worker = rows.find((row) => row.key === id);
  if (worker === undefined) return () => missing("The broker knows no such worker.");
  const name = workerName(worker), figure = (value, unit) => value > 0 && metric(value, unit);
  return (summary) => ({
    title: name,
    content: [title("workers", name, " ", badge(stateOf(worker)), " ", worker.house && badge("trusted")),
      machineNotes(worker),
      panel("Details", facts("facts", [
        ["Member", worker.label && worker.name],
        ["Computing", worker.computing_share !== null && percent(worker.computing_share), "of the time that it was connected"],
        ["Left", worker.left_unix_ms > 0 && dateTime(worker.left_unix_ms), worker.left_why], ["Trouble", worker.trouble],
        ["Devices", worker.hardware], ["Memory", worker.memory_bytes > 0 && memory(worker.memory_bytes)],
        ["Speed", figure(worker.flops_per_s, "FLOP/s")], ["Proven speed", figure(worker.proven_flops_per_s, "FLOP/s")],
        ["Tasks done", whole(worker.tasks_done)], ["Tasks dropped", whole(worker.tasks_dropped)],
        ["Accepted work", figure(worker.accepted_flops, "FLOP")], ["Verified work", figure(worker.verified_flops, "FLOP")],
        ["Earned", isPaid(summary) && money(worker.earned, summary.currency)],
        ["Minimum price", worker.price_min !== "0" && money(worker.price_min, summary.currency), "per TFLOPS-hour"],
        ["Groups", worker.groups], ["Reason for the ban", worker.banned], ["Key", html("span", { class: "key" }, id)]])),
      explanation(story)],
  });
}

async function eventsPage() {
  const { alarms, log } = await load("v1/events");
  const lines = (items, otherwise) => (items.length > 0 ? html("ol", { class: "lines" }, items) : soft(otherwise));
  const subject = ({ key, job }) => (key ? html("a", { href: `#/workers/${key}` }, `worker ${shortKey(key)}`) :
    job && html("a", { href: `#/jobs/${job}` }, `job ${shortKey(job)}`));
  return () => ({
    title: "Events",
    content: [html("h1", { class: "unseen" }, "Events"),
      panel("Anomalies", lines(alarms.map((alarm) => html("li", { class: "warn", "data-key": alarm.unix_ms },
        `${dateTime(alarm.unix_ms)} `, subject(alarm), alarm.text)), "None since the broker started.")),
      panel("Recent log", lines(log.map((line) => html("li",
        { class: / (warn|error) /.test(line.slice(0, 30)) && "warn", "data-key": line }, line)), "Nothing yet."))],
  });
}

function pageOf({ section, id }) {
  if (section === "jobs" && id) return jobPage;
  if (section === "workers" && id) return workerPage;
  if (Object.hasOwn(TABLES, section)) return tablePage;
  if (section === "compare") return comparePage;
  return section === "events" ? eventsPage : () => () => missing("There is no such page.");
}

function navigation({ section }, summary) {
  const item = (name, text, count) => html("a", { href: tableLink(name), "data-key": name,
    "aria-current": name === (section === "compare" ? "jobs" : section) && "page" },
  text, count > 0 && html("span", { class: "count" }, whole(count)));
  return [item("jobs", "Jobs"), item("workers", "Workers"), item("buyers", "Buyers"),
    (summary.closed || summary.members > 0) && item("members", "Members"), item("events", "Events", summary.anomalies)];
}

let shownPath = route().path;

const refresh = follow("broker", async () => {
  const where = route();
  const [summary, pageMake] = await Promise.all([load("v1/summary"), pageOf(where)(where)]);
  return () => {
    const page = pageMake(summary);
    document.title = `${page.title} · Gradmill`;
    render(document.getElementById("nav"), navigation(where, summary));
    render(view, html("div", { class: "page", "data-key": where.path }, page.content));
    page.after?.();
    if (where.path !== shownPath) {
      view.focus({ preventScroll: true });
      scrollTo(0, 0);
    }
    shownPath = where.path;
    return summary.paused;
  };
});
addEventListener("hashchange", refresh);

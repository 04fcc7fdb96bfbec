/* The page of a sweep: the curves of all its jobs, and their table. Like report.js, it asks no server, and is joined with
   the modules that it imports. */
import { swatch } from "./chart.js";
import { badge, html, render, soft } from "./dom.js";
import { NONE, loss, money, plural, whole } from "./format.js";
import { curvesPanel, lossDraw, lossSeries, unitOf, zoomOf } from "./job.js";

const COLORS = 8;
const sweep = JSON.parse(document.getElementById("job").textContent);
const settings = new URLSearchParams();
/* A curve that has diverged would flatten all others. */
const hiddenJobs = new Set(sweep.jobs[0].state === "done" ? sweep.jobs.filter((job) => job.state === "diverged") : []);
const measure = sweep.jobs.some((job) => job.curves?.measure === "reward") ? "reward" : "loss";
const curvesTitle = measure === "reward" ? "Reward" : "Loss";

/* The colors go round among the jobs that are shown, so hiding some tells the others apart. */
const shownJobs = () => sweep.jobs.filter((job) => job.curves?.measure === measure && !hiddenJobs.has(job));
const colorOf = (job) => (shownJobs().includes(job) ? shownJobs().indexOf(job) % COLORS : "none");

const showBox = (job) => html("label", {}, html("input", {
  type: "checkbox", "aria-label": `Show ${job.name}`, checked: shownJobs().includes(job), disabled: job.curves?.measure !== measure,
  onchange: (event) => {
    event.target.checked ? hiddenJobs.delete(job) : hiddenJobs.add(job);
    sweepDraw({});
  },
}));

/* Only a job that was fetched has a page of its own. */
const jobName = (job) => [html("div", { class: "beside" }, swatch({ color: colorOf(job) }),
  job.params ? html("a", { href: `./${encodeURIComponent(job.name)}/job.html` }, job.name) : job.name),
job.error && html("div", { class: "soft setback" }, job.error)];

function sweepColumns() {
  const some = (has) => sweep.jobs.some(has);
  return [
    [html("span", { class: "unseen" }, "Show"), "pick", showBox],
    ["Rank", "number", (job) => job.rank ?? NONE],
    some((job) => job.validation_set > 1) && ["Set", "number", (job) => job.validation_set ?? NONE],
    ["Job", "", jobName],
    ...Object.keys(sweep.jobs[0].values).map((field) => [field, "wide", (job) => job.values[field]]),
    ["State", "", (job) => badge(job.state)],
    [`${unitOf(sweep.jobs)}s`, "number wide", (job) => (job.step === undefined ? NONE : whole(job.step))],
    ["Validation", "number", (job) => loss(job[`${measure}_validation`] ?? null)],
    ["Best", "number wide", (job) => loss(job[`best_${measure}_validation`] ?? null)],
    some((job) => job.cost) && ["Cost", "number wide", (job) => (job.cost ? money(job.cost, job.currency) : NONE)],
  ].filter(Boolean);
}

function sweepTable() {
  const columns = sweepColumns();
  return html("section", { class: "panel list", "data-key": "jobs" }, html("div", { class: "scroll" },
    html("table", { "aria-label": "Jobs" },
      html("thead", {}, html("tr", {}, columns.map(([title, kind]) => html("th", { scope: "col", class: kind }, title)))),
      html("tbody", {}, sweep.jobs.map((job) => html("tr", { "data-key": job.name },
        columns.map(([, kind, cell]) => html("td", { class: kind }, cell(job)))))))));
}

function sweepDraw(values) {
  for (const [name, value] of Object.entries(values)) value === "" ? settings.delete(name) : settings.set(name, value);
  const [from, to] = zoomOf(settings) ?? [0, Infinity];
  const within = (points) => points.filter(([step]) => step >= from && step <= to);
  const drawn = shownJobs().map((job) =>
    ({ ...job, color: colorOf(job), losses: within(job.curves.training), validation: within(job.curves.validation) }));
  const title = `Sweep of ${plural(sweep.jobs.length, "job")}`;
  document.title = `${title} · Gradmill`;
  render(document.getElementById("view"), html("div", { class: "page" },
    html("div", { class: "heading" }, html("h1", {}, title), soft(`${sweep.note} gradmill verify shows any later doubt.`)),
    curvesPanel(curvesTitle, settings, sweepDraw, html("div", { class: "legend" },
      html("span", {}, swatch({ color: "none" }), "Training"),
      html("span", {}, swatch({ color: "none", dashed: true }), "Validation"))),
    sweepTable()));
  lossDraw(drawn, drawn.flatMap((job) => lossSeries(job, job.color, settings, true)), settings, sweepDraw, curvesTitle);
}

sweepDraw({});

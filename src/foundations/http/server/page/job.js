/* A job's page, as the broker serves it and as a fetched result keeps it. `query` holds what the reader has chosen, and
   `change` sets some of that and draws the page again. */
import { Chart, swatch } from "./chart.js";
import { progressBar, setbackNote, workerName } from "./columns.js";
import { badge, facts, html, panel, soft, svg } from "./dom.js";
import { dateTime, duration, loss, money, plural, significant, whole } from "./format.js";

const chart = new Chart();

/* ---- loss curves ---- */

export function zoomOf(query) {
  const range = ["from", "to"].map((name) => Number.parseInt(query.get(name), 10));
  return range[0] >= 0 && range[1] > range[0] ? range : null;
}

export const lossPanel = (query, change, ...below) => curvesPanel("Loss", query, change, below);

export function curvesPanel(title, query, change, below) {
  const toggle = (name, value, text, on) => html("button", { "data-key": text, "aria-pressed": `${on}`,
    onclick: () => change({ [name]: query.get(name) === value ? "" : value }) }, text);
  const hidden = query.get("hide");
  return html("section", { class: "panel", "data-key": "loss" },
    html("div", { class: "tools", "data-key": "tools" }, html("h2", {}, title), html("div", { class: "choices" },
      toggle("hide", "training", "Training", hidden !== "training"),
      toggle("hide", "validation", "Validation", hidden !== "validation"),
      toggle("scale", "log", "Log scale", query.get("scale") === "log"),
      zoomOf(query) && html("button", { onclick: () => change({ from: "", to: "" }) }, "Reset zoom"))),
    Chart.place("loss"), below,
    html("p", { class: "soft wide hint" },
      "Drag across the chart to zoom in. From the keyboard, ← and → read values, + zooms in and − resets."));
}

export function lossSeries(job, color, query, compared) {
  const name = (kind) => (compared ? `${job.name}${kind === "Training" ? "" : ", validation"}` : kind);
  return [
    query.get("hide") !== "training" && { name: name("Training"), color, points: job.losses },
    query.get("hide") !== "validation" &&
      { name: name("Validation"), color: compared ? color : 1, dashed: true, points: job.validation },
  ].filter(Boolean);
}

/* The steps of a DiLoCo job are its rounds. */
export const unitOf = (jobs) => (!jobs.some((job) => job.replicas > 0) ? "Step" :
  jobs.every((job) => job.replicas > 0) ? "Round" : "Step or round");

export function lossDraw(jobs, series, query, change, title = "Loss") {
  const log = query.get("scale") === "log";
  chart.show("loss", {
    series, log, xRange: zoomOf(query) ?? [0, Math.max(1, ...jobs.map((job) => job.step))],
    xTitle: unitOf(jobs), yTitle: log ? `${title} (log scale)` : title, empty: "There are no losses to show.",
    xText: (step) => `${unitOf(jobs).toLowerCase()} ${whole(step)}`, yText: loss,
    zoom: (range) => change(range ? { from: Math.floor(range[0]), to: Math.ceil(range[1]) } : { from: "", to: "" }),
  });
}

/* ---- who did which steps ---- */

const DEEDS = [{ field: "computed", name: "Computed", color: 0 }, { field: "confirmed", name: "Confirmed", color: 2 }];

function timelineRow(row, steps, unit, linked) {
  const name = row.key ? workerName(row) : "All other keys", deeds = DEEDS.filter(({ field }) => row[field].length > 0);
  const summary = deeds.map(({ field }) => `${field} ${plural(row[`${field}_steps`], unit)}`).join(", ");
  return html("div", { class: "lane", "data-key": row.key ?? "others" },
    html("div", {}, html("div", { class: "beside" },
      linked && row.key ? html("a", { class: "clip", href: `#/workers/${row.key}` }, name) :
        html("span", { class: "clip", title: row.key }, name),
      row.trusted && badge("trusted"), row.banned && badge("banned")), soft(summary)),
    svg("svg", { viewBox: `0 0 ${steps} ${Math.max(1, deeds.length)}`, preserveAspectRatio: "none", role: "img", "aria-label": summary },
      deeds.map(({ field, name: deed, color }, y) => row[field].map(([first, end]) =>
        svg("rect", { class: `color${color}`, x: first, y, width: end - first, height: 1 },
          svg("title", {}, `${deed} ${unit}s ${whole(first + 1)} to ${whole(end)}`))))));
}

function timelinePanel({ steps, resolution, rows }, unit, linked) {
  if (steps === 0 || rows.length === 0) return panel("Timeline", soft(`No ${unit} is on record yet.`));
  return panel("Timeline", rows.map((row) => timelineRow(row, steps, unit, linked)),
    html("div", { class: "lane", "data-key": "axis" }, html("div", { class: "wide" }),
      html("div", { class: "tools" }, soft(`${unit} 1`), soft(`${unit} ${whole(steps)}`))),
    html("div", { class: "legend", "data-key": "legend" }, DEEDS.map((deed) => html("span", {}, swatch(deed), deed.name))),
    html("p", { class: "soft hint" }, `An untrusted key has a bar wherever it computed any part of a ${unit}. ` +
      `Trusted work and confirmations show only where they cover the whole ${unit}. Spot checks are not shown.`),
    resolution > 1 && html("p", { class: "soft hint" }, `The bars are rounded out to ${plural(resolution, unit)}.`));
}

/* ---- the page ---- */

const assuranceNote = (job) => job.assurance !== "" && html("p", { class: "soft" }, job.assurance.trim().replaceAll("\n", " "));

/* Returns the elements, and a function that draws the chart once they are shown. With `linked`, workers link to their pages. */
export function jobView(job, { query, change, currency, owner, linked }) {
  const series = lossSeries(job, 0, query, false), unit = unitOf([job]).toLowerCase();
  const count = (value) => value > 0 && whole(value);
  const share = job.real_token_share ?? 1, mean = share * job.mean_tokens_per_s, now = Math.round(share * job.tokens_per_s);
  return {
    content: [assuranceNote(job),
      facts("tiles", [
        [unitOf([job]), [whole(job.step), progressBar(job), setbackNote(job)],
          `of ${whole(job.steps)}${job.seconds_left > 0 ? `, ${duration(job.seconds_left)} left` : ""}`],
        ["Training loss", loss(job.loss)], ["Validation loss", loss(job.loss_validation)],
        job.budget ? ["Cost", money(job.cost, currency), `of ${money(job.budget, currency)}`] : ["Cost", "Free"]]),
      lossPanel(query, change, html("div", { class: "legend" },
        series.map((each) => each.points.length > 0 && html("span", {}, swatch(each), each.name)))),
      timelinePanel(job.timeline, unit, linked),
      panel("Details", facts("facts", [["Base model", job.base],
        job.seconds > 0 && ["Duration", duration(Math.ceil(job.seconds)), `submitted ${dateTime(job.submitted_unix_ms)}`],
        [`Tokens per second${job.real_token_share ? "" : ", with padding"}`, mean > 0 ? significant(mean, 3) : count(now),
          mean > 0 && `on average${now > 0 ? `, and ${whole(now)} now` : ""}`],
        ["Owner", owner], ["ID", html("span", { class: "key" }, job.id)],
        ["Profile", job.profile], ["Replicas", count(job.replicas)], ["Inner steps per round", count(job.inner_steps)],
        ["Tasks reissued", count(job.reissued)], ["Results rejected", count(job.rejected)], ["Rewinds", count(job.rewinds)],
        [`Doubtful ${unit}s`, count(job.doubtful_steps)]]))],
    after: () => lossDraw([job], series, query, change),
  };
}

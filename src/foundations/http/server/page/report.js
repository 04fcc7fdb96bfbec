/* The page in a fetched result. It shows the job as the broker described it then, and asks no server. http/server/report.c joins
   this module with those that it imports, so their top-level names must all differ. */
import { stateOf } from "./columns.js";
import { badge, html, render, soft } from "./dom.js";
import { dateTime, shortKey } from "./format.js";
import { jobView, zoomOf } from "./job.js";

const fetched = JSON.parse(document.getElementById("job").textContent);
const settings = new URLSearchParams();

function reportDraw(values) {
  for (const [name, value] of Object.entries(values)) value === "" ? settings.delete(name) : settings.set(name, value);
  const [from, to] = zoomOf(settings) ?? [0, Infinity];
  const within = (points) => points.filter(([step]) => step >= from && step <= to);
  const job = { ...fetched, losses: within(fetched.losses), validation: within(fetched.validation) };
  const { content, after } = jobView(job,
    { query: settings, change: reportDraw, currency: job.currency, owner: job.owner_name || shortKey(job.owner) });
  document.title = `${job.name} · Gradmill`;
  render(document.getElementById("view"), html("div", { class: "page" },
    html("div", { class: "heading" }, html("h1", {}, job.name, " ", badge(stateOf(job))),
      soft(`The broker reported this on ${dateTime(job.unix_ms)}. gradmill verify shows any later doubt.`)), content));
  after();
}

reportDraw({});

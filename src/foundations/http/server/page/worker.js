/* A worker's page: its state, devices, earnings and traffic. */
import { Chart, swatch } from "./chart.js";
import { badge, facts, follow, html, load, panel, render, soft } from "./dom.js";
import { dateTime, duration, memory, metric, money, plural, shortKey, whole } from "./format.js";

const clock = (seconds) => new Date(1000 * seconds).toLocaleTimeString([], { hour: "numeric", minute: "2-digit" });
const day = (seconds) => new Date(1000 * seconds).toLocaleDateString([], { month: "short", day: "numeric", timeZone: "UTC" });
const PERIODS = {
  minutes: { title: "Hour", unit: "minute", seconds: 60, text: clock, axis: "Time" },
  hours: { title: "Day", unit: "hour", seconds: 3600, text: clock, axis: "Time" },
  days: { title: "Month", unit: "day", seconds: 86400, text: day, axis: "Day (UTC)" },
};
const RATES_KEPT_S = 600;
const earningsChart = new Chart(), trafficChart = new Chart();
let rates = []; /* [unix s, up, down], since the page was opened */

const periodName = () => (Object.hasOwn(PERIODS, location.hash.slice(2)) ? location.hash.slice(2) : "hours");
const rate = (bytes) => metric(bytes, "B/s");

function earningsPanel(earnings) {
  const choice = ([name, { title }]) =>
    html("button", { "aria-pressed": `${name === periodName()}`, onclick: () => location.replace(`#/${name}`) }, title);
  const drawn = earnings[periodName()]?.length > 0;
  return html("section", { class: "panel", "data-key": "earnings" },
    html("div", { class: "tools", "data-key": "tools" }, html("h2", {}, "Earnings before the fee"),
      drawn && html("div", { class: "choices", role: "group", "aria-label": "Period" }, Object.entries(PERIODS).map(choice))),
    earnings.note && html("p", { class: "soft" }, earnings.note), drawn && Chart.place("earnings"),
    earnings.known && facts("facts", [["In escrow", "escrow"], ["Held in disputes", "disputed"], ["Fee so far", "fee"], ["After the fee", "net"],
      ["Price per TFLOPS-hour", "price"]].map(
      ([name, field]) => [name, earnings[field] && money(earnings[field], earnings.currency)])));
}

function earningsDraw(earnings) {
  const period = PERIODS[periodName()], points = (earnings[periodName()] ?? []).map(([at, text]) => [at, Number(text)]);
  if (points.length === 0) return;
  earningsChart.show("earnings", {
    series: [{ name: "Earned", color: 2, points }], barWidth: period.seconds, fromZero: true, height: 260,
    xRange: [points[0][0] - period.seconds / 2, points.at(-1)[0] + period.seconds / 2],
    xTicks: (count) => points.map(([at]) => at).reverse().filter((_, i) => i % Math.ceil(points.length / count) === 0),
    xTitle: period.axis, xTick: period.text, xText: period.text,
    yTitle: `${earnings.currency || "credits"} per ${period.unit}`, yText: (value) => money(value, earnings.currency),
  });
}

function trafficPanel(traffic) {
  const used = traffic.up_bytes + traffic.down_bytes, cap = traffic.cap_bytes;
  return panel("Traffic", Chart.place("traffic"),
    html("div", { class: "legend" }, html("span", {}, swatch({ color: 0 }), `Upload ${rate(traffic.up_bytes_per_s)}`),
      html("span", {}, swatch({ color: 1 }), `Download ${rate(traffic.down_bytes_per_s)}`)),
    facts("facts", [["Uploaded this month", metric(traffic.up_bytes, "B")],
      ["Downloaded this month", metric(traffic.down_bytes, "B")],
      ["Monthly limit", cap > 0 && [html("progress", { max: cap, value: used, "aria-label": "Traffic used" }),
        `${metric(used, "B")} of ${metric(cap, "B")}`], `resets ${dateTime(1000 * traffic.reset)}`],
      ["Upload limit", traffic.upload_cap_bytes_per_s > 0 && rate(traffic.upload_cap_bytes_per_s)]]));
}

function trafficDraw(traffic) {
  const now = Date.now() / 1000;
  rates = [...rates.filter(([at]) => at > now - RATES_KEPT_S), [now, traffic.up_bytes_per_s, traffic.down_bytes_per_s]];
  const ago = (seconds) => (seconds > -0.5 ? "now" : `${Math.round(-seconds)} s ago`);
  trafficChart.show("traffic", {
    series: ["Upload", "Download"].map((name, color) =>
      ({ name, color, points: rates.map((sample) => [sample[0] - now, sample[1 + color]]) })),
    fromZero: true, yLeast: 1000, height: 200,
    xRange: [Math.min(-60, rates[0][0] - now), 0], xTick: ago, xText: ago,
    xTitle: "Time since this page was opened", yTitle: "Rate", yTick: rate, yText: rate,
  });
}

const sensorsText = (slot) => [
  "utilization_percent" in slot && `${slot.utilization_percent} % busy`,
  "temperature_c" in slot && `${slot.temperature_c} °C`, "power_w" in slot && `${slot.power_w} W`,
  "memory_total_bytes" in slot && `${memory(slot.memory_used_bytes)} of ${memory(slot.memory_total_bytes)} in use`,
].filter(Boolean).join(" · ");

const deviceNotes = ({ closed, energy }) => [closed && "closed: the worker holds none of its memory", energy?.why]
  .filter(Boolean).map((text) => html("div", { class: "soft" }, text));

const segmentNote = ({ segment, segment_steps: done, round }) => segment && !round && html("div", { class: "soft" },
  html("progress", { max: segment.steps, value: done, "aria-label": "Progress of the segment" }),
  `${segment.kind} of job ${shortKey(segment.job)}: steps ${whole(segment.first_step + 1)} to ${whole(segment.first_step + segment.steps)}`);

const devicesTable = (slots) => html("section", { class: "panel list", "data-key": "devices" },
  html("table", { "aria-label": "Devices" },
    html("thead", {}, html("tr", {}, html("th", { class: "wide" }, "Slot"), html("th", {}, "Device"),
      html("th", {}, "Activity"), html("th", { class: "number wide" }, "Speed"))),
    html("tbody", {}, slots.map((slot) => html("tr", {}, html("td", { class: "wide" }, whole(slot.slot)),
      html("td", { class: "wraps" }, slot.device, html("div", { class: "soft" }, sensorsText(slot))),
      html("td", { class: "wraps" }, slot.does, Boolean(slot.why) && `: ${slot.why}`,
        slot.round > 0
          ? `, round ${whole(slot.round)}, replica ${whole(slot.replica)}, ` +
            `${whole(slot.segment_steps)} of ${plural(slot.inner_steps, "step")}`
          : slot.segment_steps > 0 && `, ${plural(slot.segment_steps, "step")} into a segment`, segmentNote(slot),
        deviceNotes(slot)),
      html("td", { class: "number wide" }, metric(slot.flops_per_s, "FLOP/s")))))));

function machinePanel({ machine, energy, earnings = {} }) {
  const amount = (text) => text.replace(/[^-]+/, (size) => money(size, earnings.currency));
  const unmetered = energy?.unmetered_seconds > 0;
  return panel("This machine", facts("facts", [
    ["Paid tasks", whole(machine.paid), `${amount(machine.pay)} before the fee`], ["Unpaid", whole(machine.unpaid)],
    ["Returned", whole(machine.returned)], ["Void", whole(machine.void)], ["Pending", whole(machine.pending)],
    energy && ["Energy", `${(energy.joules / 3.6e6).toFixed(3)} kWh`, `since ${dateTime(1000 * energy.since)}`],
    energy && ["Cost", amount(energy.cost), unmetered && `and ${duration(energy.unmetered_seconds)} at an unknown draw`],
    energy && ["Net pay", `${unmetered ? "less than " : ""}${amount(energy.net)}`, `of ${amount(energy.pay)} after the fee`]]));
}

function draw(status) {
  const { earnings = {}, traffic } = status, earned = (text) => text && money(text, earnings.currency);
  document.title = `Worker ${shortKey(status.worker)} · Gradmill`;
  render(document.getElementById("view"), html("div", { class: "page" },
    html("div", { class: "heading" }, html("h1", {}, `Worker ${shortKey(status.worker)} `, badge(status.state)),
      status.why && soft(status.why)),
    status.trouble && html("p", { class: "trouble", role: "alert" }, status.trouble),
    (status.warnings ?? []).map((text) => html("p", { class: "trouble" }, text)),
    status.notices?.length > 0 && panel("From the broker",
      html("ul", { class: "lines" }, status.notices.map(({ text }) => html("li", {}, text)))),
    facts("tiles", [["Available", earned(earnings.available)], ["Last hour", earned(earnings.last_hour)], ["Last day", earned(earnings.last_day)],
      ["Earned in all", earned(earnings.total ?? status.credits)],
      ["Tasks accepted", whole(status.accepted), `in ${duration(status.seconds)}`]]),
    status.slots.length > 0 && devicesTable(status.slots),
    status.day?.length > 0 && panel("The last 24 hours", html("p", {}, status.day.map(({ text }) => text).join(", "))),
    status.machine && machinePanel(status),
    status.earnings && earningsPanel(earnings), traffic && trafficPanel(traffic)));
  earningsDraw(earnings);
  if (traffic) trafficDraw(traffic);
}

addEventListener("hashchange", follow("worker", async () => {
  const status = await load("v1/status");
  return () => draw(status);
}));

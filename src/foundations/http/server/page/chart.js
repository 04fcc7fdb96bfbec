/* Line and bar charts as SVG, drawn at the size that they have on the screen. */
import { html, render, svg } from "./dom.js";
import { significant } from "./format.js";

const TOP = 12, BOTTOM = 44, RIGHT = 16, CHARACTER = 7, DRAG_MIN = 8;

/* About `count` round values between low and high, at least `least` apart. */
export function linearTicks(low, high, count, least = 0) {
  const rough = Math.max((high - low) / count, least, Number.MIN_VALUE);
  const unit = 10 ** Math.floor(Math.log10(rough));
  const step = unit * [1, 2, 5, 10].find((factor) => factor * unit >= rough * 0.999);
  const ticks = [];
  for (let i = Math.ceil(low / step); i <= high / step && ticks.length < 50; i++) ticks.push(i * step + 0);
  return ticks;
}

function logTicks(low, high, count) {
  const decades = Math.log10(high / low);
  if (decades < 1) return linearTicks(low, high, count);
  const ticks = [];
  for (let power = Math.floor(Math.log10(low)); 10 ** power <= high; power += Math.ceil(decades / count))
    ticks.push(...(decades < 3 ? [1, 2, 5] : [1]).map((factor) => factor * 10 ** power));
  return ticks.filter((tick) => tick >= low && tick <= high);
}

const tickText = (value) =>
  value !== 0 && (Math.abs(value) < 1e-4 || Math.abs(value) >= 1e7) ?
    Number(value.toPrecision(6)).toExponential() : significant(value, 7);

const drawable = (spec, y) => y !== null && (!spec.log || y > 0);

function yRange(spec) {
  const values = spec.series.flatMap((series) => series.points.map(([, y]) => y)).filter((y) => drawable(spec, y));
  if (values.length === 0) return spec.log ? [0.1, 1] : [0, 1];
  const low = Math.min(...values), high = Math.max(...values);
  if (spec.fromZero) return [0, Math.max(high * 1.08, spec.yLeast ?? 0) || 1];
  if (spec.log) {
    const margin = low < high ? (high / low) ** 0.05 : 1.5;
    return [low / margin, high * margin];
  }
  const margin = (high - low) * 0.05 || Math.abs(high) * 0.1 || 1;
  return [low >= 0 ? Math.max(0, low - margin) : low - margin, high + margin];
}

/* Where values lie on the screen. */
function layoutMake(spec, width) {
  const height = spec.height ?? (width < 600 ? 260 : 380), bottom = height - BOTTOM, right = width - RIGHT;
  const [low, high] = yRange(spec), [first, last] = spec.xRange, warp = spec.log ? Math.log : (y) => y;
  const yTicks = (spec.log ? logTicks : linearTicks)(low, high, height / 45);
  const yText = spec.yTick ?? tickText;
  const left = 30 + CHARACTER * Math.max(1, ...yTicks.map((tick) => yText(tick).length));
  const xCount = (right - left) / 80;
  return {
    width, height, left, right, bottom, yTicks, yText,
    xTicks: spec.xTicks?.(xCount) ?? linearTicks(first, last, xCount, 1),
    x: (value) => left + (right - left) * (value - first) / (last - first),
    y: (value) => bottom - (bottom - TOP) * (warp(value) - warp(low)) / (warp(high) - warp(low)),
    xValue: (pixel) => first + (last - first) * Math.min(1, Math.max(0, (pixel - left) / (right - left))),
  };
}

function axes(spec, { width, height, left, right, bottom, x, y, xTicks, yTicks, yText }) {
  const xText = spec.xTick ?? tickText;
  const overflows = (tick) => x(tick) + xText(tick).length * CHARACTER / 2 > width;
  return svg("g", { class: "axes" },
    yTicks.map((tick) => [
      svg("path", { class: "grid", d: `M${left} ${y(tick)}H${right}` }),
      svg("text", { x: left - 7, y: y(tick) + 4, "text-anchor": "end" }, yText(tick))]),
    xTicks.map((tick) => [
      svg("path", { d: `M${x(tick)} ${bottom}v5` }),
      svg("text", { x: overflows(tick) ? width : x(tick), y: bottom + 19,
        "text-anchor": overflows(tick) ? "end" : "middle" }, xText(tick))]),
    svg("path", { d: `M${left} ${TOP}V${bottom}H${right}` }),
    svg("text", { class: "title", x: (left + right) / 2, y: height - 5, "text-anchor": "middle" }, spec.xTitle),
    svg("text", { class: "title", transform: `translate(12 ${(TOP + bottom) / 2}) rotate(-90)`,
      "text-anchor": "middle" }, spec.yTitle));
}

function marks(spec, series, { x, y, bottom }) {
  const shown = series.points.filter(([, value]) => drawable(spec, value));
  if (spec.barWidth) {
    const width = (x(spec.barWidth) - x(0)) * 0.8;
    return shown.map(([at, value]) =>
      svg("rect", { x: x(at) - width / 2, y: y(value), width, height: bottom - y(value), rx: 1.5 }));
  }
  const line = shown.map(([at, value], i) => `${i ? "L" : "M"}${x(at).toFixed(1)} ${y(value).toFixed(1)}`).join("");
  const dotted = shown.length <= (series.dashed ? 50 : 1);
  return [
    svg("path", { class: `line${series.dashed ? " dashed" : ""}${shown.length > 300 ? " thin" : ""}`, d: line }),
    dotted && shown.map(([at, value]) => svg("circle", { cx: x(at), cy: y(value), r: 3 })),
    series.points.filter(([, value]) => value === null).map(([at]) =>
      svg("path", { class: "line", d: `M${x(at) - 4} ${TOP}l8 8m0 -8l-8 8` })),
  ];
}

export const swatch = ({ color, dashed }) =>
  svg("svg", { class: `swatch color${color}`, width: 20, height: 10, "aria-hidden": "true" },
    svg("path", { class: `line${dashed ? " dashed" : ""}`, d: "M0 5H20" }));

const nearest = (points, at) =>
  points.reduce((best, point) => (Math.abs(point[0] - at) < Math.abs(best[0] - at) ? point : best));

/* A spec has: series [{name, color, dashed, points}], xRange, xTitle, yTitle, xText, yText and empty; and it may have
   log, fromZero, yLeast, barWidth, height, xTicks, xTick, yTick and zoom(range or null). */
export class Chart {
  #plot = svg("svg", { "aria-hidden": "true" });
  #cursorLayer = svg("svg", { class: "cursor", "aria-hidden": "true" });
  #tip = html("div", { class: "tip", role: "status" });
  #element = html("div", { class: "chart", tabindex: 0, role: "group" }, this.#plot, this.#cursorLayer, this.#tip);
  #spec;
  #layout;
  #points = [];
  #cursor = null; /* an x value */
  #dragged = null; /* the pixel where a drag began */
  #pointer = 0;

  constructor() {
    const element = this.#element;
    element.onpointerdown = (event) => {
      const drags = event.pointerType === "mouse" && event.button === 0 && this.#spec.zoom;
      if (drags) element.setPointerCapture(event.pointerId);
      this.#dragged = drags ? this.#pixel(event) : null;
      this.#point(event);
    };
    element.onpointermove = (event) => this.#point(event);
    element.onpointerup = () => this.#drop();
    element.onpointerleave = (event) => event.pointerType === "mouse" && this.#cursorSet(null);
    element.onblur = () => this.#cursorSet(null);
    element.onkeydown = (event) => this.#key(event);
    new ResizeObserver(() => this.#draw()).observe(element);
  }

  /* What stands for the chart among the elements given to render(); show() fills it afterwards. */
  static place = (id) => html("div", { id, "data-key": id, "data-own": true });

  show(id, spec) {
    const place = document.getElementById(id);
    if (place === null) return;
    if (this.#element.parentNode !== place) place.replaceChildren(this.#element);
    this.#element.ariaLabel = `${spec.yTitle} by ${spec.xTitle}. The arrow keys read the values.`;
    this.#spec = spec;
    this.#points = spec.series.flatMap((series) => series.points).sort((a, b) => a[0] - b[0]);
    this.#draw();
  }

  #draw() {
    if (this.#element.clientWidth === 0) return;
    const spec = this.#spec, layout = this.#layout = layoutMake(spec, this.#element.clientWidth);
    for (const layer of [this.#plot, this.#cursorLayer]) layer.setAttribute("height", layout.height);
    render(this.#plot, axes(spec, layout),
      spec.series.map((series) => svg("g", { class: `series color${series.color}` }, marks(spec, series, layout))),
      this.#points.length === 0 &&
        svg("text", { x: (layout.left + layout.right) / 2, y: layout.bottom / 2, "text-anchor": "middle" }, spec.empty));
    this.#cursorSet(this.#cursor);
  }

  #pixel = (event) => event.clientX - this.#element.getBoundingClientRect().left;

  #point(event) {
    this.#pointer = this.#pixel(event);
    this.#cursorSet(this.#layout.xValue(this.#pointer));
  }

  #drop() {
    const start = this.#dragged;
    this.#dragged = null;
    if (start !== null && Math.abs(this.#pointer - start) >= DRAG_MIN)
      this.#spec.zoom([start, this.#pointer].map(this.#layout.xValue).sort((a, b) => a - b));
  }

  #key(event) {
    const places = [...new Set(this.#points.map(([at]) => at))], [first, last] = this.#spec.xRange;
    const at = this.#cursor === null ? places.length : places.indexOf(this.#cursor);
    const stride = event.shiftKey ? Math.ceil(places.length / 20) : 1;
    const to = { ArrowLeft: at - stride, ArrowRight: at + stride, Home: 0, End: places.length }[event.key];
    const centre = this.#cursor ?? last;
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    if (to !== undefined) this.#cursorSet(places[Math.max(0, Math.min(places.length - 1, to))] ?? null);
    else if (event.key === "+") this.#spec.zoom?.([(first + centre) / 2, (centre + last) / 2]);
    else if (event.key === "-") this.#spec.zoom?.(null);
    else if (event.key === "Escape") this.#cursorSet(null);
    else return;
    event.preventDefault();
  }

  #cursorSet(value) {
    const at = this.#cursor = value === null || this.#points.length === 0 ? null : nearest(this.#points, value)[0];
    this.#tip.hidden = at === null;
    if (at === null) return render(this.#cursorLayer);
    const spec = this.#spec, { x, y, width, bottom } = this.#layout;
    const readings = spec.series.filter(({ points }) => points.length > 0)
      .map((series) => [series, nearest(series.points, at)]);
    render(this.#cursorLayer, svg("path", { d: `M${x(at)} ${TOP}V${bottom}` }),
      this.#dragged !== null && svg("rect", { x: Math.min(this.#dragged, this.#pointer), y: TOP,
        width: Math.abs(this.#pointer - this.#dragged), height: bottom - TOP }),
      readings.map(([series, point]) => drawable(spec, point[1]) &&
        svg("circle", { class: `color${series.color}`, cx: x(point[0]), cy: y(point[1]), r: 4.5 })));
    render(this.#tip, html("strong", {}, spec.xText(at)), readings.map(([series, point]) =>
      html("div", {}, swatch(series), html("span", { class: "name" }, series.name),
        point[0] !== at && html("span", { class: "soft" }, spec.xText(point[0])),
        html("b", {}, point[1] === null ? "not finite" : spec.yText(point[1])))));
    const size = this.#tip.offsetWidth, beside = x(at) + 14 + size > width ? x(at) - 14 - size : x(at) + 14;
    this.#tip.style.left = `${Math.max(0, beside)}px`;
  }
}

/* Numbers as people read them. */

const formats = new Map();

function digits(value, options) {
  const key = JSON.stringify(options);
  if (!formats.has(key)) formats.set(key, new Intl.NumberFormat("en", options));
  return formats.get(key).format(value);
}

export const NONE = "–";
export const whole = (value) => digits(value, {});
export const significant = (value, count) => digits(value, { maximumSignificantDigits: count });
export const plural = (count, noun) => `${whole(count)} ${noun}${count === 1 ? "" : "s"}`;
export const percent = (share) => `${Math.round(100 * share)} %`;
export const shortKey = (key) => key.slice(0, 8);

function scaled(value, base, prefixes, unit) {
  let at = 0;
  for (; value >= 999.5 && at < prefixes.length - 1; at++) value /= base;
  return `${significant(value, 3)} ${prefixes[at]}${unit}`;
}

export const metric = (value, unit) => scaled(value, 1000, ["", "k", "M", "G", "T", "P", "E"], unit);
export const memory = (bytes) => scaled(bytes, 1024, ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"], "B");

export function loss(value) {
  if (value === null) return NONE;
  const size = Math.abs(value);
  return size !== 0 && (size < 1e-3 || size >= 1e5) ? value.toExponential(2) : value.toFixed(size < 100 ? 4 : 1);
}

/* Cents, or three digits of a small amount: only nothing is written as 0. */
export function amount(text) {
  const value = Number(text);
  return value < 1 ? significant(value, 3) : digits(value, { minimumFractionDigits: 2, maximumFractionDigits: 2 });
}

export const money = (text, currency) => `${amount(text)} ${currency || "credits"}`;

export function duration(seconds) {
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${significant(seconds / 3600, 2)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

export const dateTime = (ms) => new Date(ms).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });

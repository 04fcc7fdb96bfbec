/* A table that the broker filters, sorts and pages. Its settings are the arguments of the page's address. */
import { html } from "./dom.js";
import { whole } from "./format.js";

const ROWS = 25;

/* The request for the rows that `query` selects. */
export function tablePath(name, query) {
  const given = ["filter", "state", "sort", "offset"].filter((key) => query.has(key));
  return `v1/${name}?${new URLSearchParams([["limit", ROWS], ["by", "activity"], ...given.map((key) => [key, query.get(key)])])}`;
}

function stateButtons(table, data, query, change) {
  const chosen = query.get("state") ?? "", all = Object.values(data.states).reduce((sum, count) => sum + count, 0);
  const button = (state, count) => html("button", { "data-key": state, "aria-pressed": `${state === chosen}`,
    onclick: () => change({ state, offset: "" }) }, state || "all", html("span", { class: "count" }, whole(count)));
  return html("div", { class: "choices", role: "group", "aria-label": "State" }, button("", all),
    table.states.filter((state) => state in data.states || state === chosen)
      .map((state) => button(state, data.states[state] ?? 0)));
}

/* A phone shows few columns, so it sorts through a menu. */
function sortMenu(columns, sort, change) {
  const option = (value, text) => html("option", { value, selected: value === sort }, text);
  return html("select", { class: "narrow", "aria-label": "Sort by",
    onchange: (event) => change({ sort: event.target.value, offset: "" }) }, option("", "Sort"),
  columns.filter(({ field }) => field).map(({ field, title }) =>
    [option(field, `${title} ↑`), option(`-${field}`, `${title} ↓`)]));
}

/* A click sorts, a second one reverses, and a third one goes back to the usual order. */
function heading({ field, title, kind = "" }, sort, change) {
  if (!field) return html("th", { scope: "col", class: kind }, html("span", { class: "unseen" }, title));
  const orders = kind.includes("number") ? [`-${field}`, field, ""] : [field, `-${field}`, ""];
  const direction = sort === field ? "ascending" : sort === `-${field}` && "descending";
  const next = orders[direction ? orders.indexOf(sort) + 1 : 0];
  return html("th", { scope: "col", class: kind, "aria-sort": direction },
    html("button", { onclick: () => change({ sort: next, offset: "" }) }, title));
}

function pager({ offset, rows, matched }, change) {
  const last = Math.floor((matched - 1) / ROWS) * ROWS;
  const button = (text, label, to) => html("button", { "aria-label": label, "aria-disabled": `${to === offset}`,
    onclick: () => change({ offset: to || "" }) }, text);
  return html("div", { class: "pager", "data-key": "pager" },
    html("span", { class: "soft" }, `${whole(offset + 1)}–${whole(offset + rows.length)} of ${whole(matched)}`),
    button("«", "First page", 0), button("‹", "Previous page", Math.max(0, offset - ROWS)),
    button("›", "Next page", Math.min(last, offset + ROWS)), button("»", "Last page", last));
}

/* `table` has name, key, states, hint, empty and columns [{title, field, kind, cell(row)}]. */
export function tableView(table, data, query, change) {
  const sort = query.get("sort") ?? "", columns = table.columns.filter(Boolean);
  if (data.total === 0) return html("section", { class: "panel empty", "data-key": "empty" }, table.empty);
  return html("section", { class: "panel list", "data-key": table.name },
    html("div", { class: "tools", "data-key": "tools" },
      html("input", { type: "search", maxlength: 50, value: query.get("filter") ?? "", placeholder: `${table.hint}…`,
        "aria-label": `Filter ${table.name}`,
        oninput: (event) => change({ filter: event.target.value, offset: "" }) }),
      sortMenu(columns, sort, change), stateButtons(table, data, query, change)),
    html("div", { class: "scroll", "data-key": "rows" }, html("table", { "aria-label": table.name },
      html("thead", {}, html("tr", {}, columns.map((column) => heading(column, sort, change)))),
      html("tbody", {}, data.rows.map((row) => html("tr", { "data-key": row[table.key] },
        columns.map(({ kind, cell }) => html("td", { class: kind }, cell(row)))))))),
    data.matched === 0 && html("p", { class: "empty" }, `No ${table.name} match the filter.`),
    data.matched > ROWS && pager(data, change));
}

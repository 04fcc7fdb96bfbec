/* Building and updating elements. Strings only ever become text nodes or attribute values, never markup. */

const HANDLERS = ["onclick", "oninput", "onchange"];

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (HANDLERS.includes(name)) element[name] = value;
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...present(children));
  return element;
}

const present = (children) => children.flat(Infinity).filter((child) => child || child === 0);

export const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

function update(node, wanted) {
  if (node.nodeType === Node.TEXT_NODE) {
    if (node.data !== wanted.data) node.data = wanted.data;
    return;
  }
  for (const name of node.getAttributeNames()) if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of wanted.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  for (const name of HANDLERS) node[name] = wanted[name];
  const value = wanted.value;
  if (!node.hasAttribute("data-own")) merge(node, [...wanted.childNodes]);
  if (node.type === "checkbox") node.checked = wanted.checked;
  else if (node.matches("input:not(:focus), select") && node.value !== value) node.value = value;
}

const identity = (node) => `${node.nodeName} ${node.dataset?.key ?? ""}`;

function merge(parent, wanted) {
  const spare = new Map();
  for (const node of parent.childNodes) spare.set(identity(node), [...spare.get(identity(node)) ?? [], node]);
  const nodes = wanted.map((fresh) => {
    const node = spare.get(identity(fresh))?.shift();
    if (node) update(node, fresh);
    return node ?? fresh;
  });
  for (const node of [...spare.values()].flat()) node.remove();
  nodes.forEach((node, i) => node === parent.childNodes[i] || parent.insertBefore(node, parent.childNodes[i] ?? null));
}

/* Changes only what differs, so that focus, selected text and scrolling survive. Elements are matched by their tag and
   data-key. The children of an element with data-own are left alone. */
export function render(parent, ...children) {
  const focused = document.activeElement;
  merge(parent, present(children).map((child) => (child instanceof Node ? child : new Text(child))));
  if (focused.isConnected && focused !== document.activeElement) focused.focus({ preventScroll: true });
}

export const badge = (state) => html("span", { class: `badge ${state}` }, state);
export const soft = (...content) => html("span", { class: "soft" }, content);

/* From [name, value, note] triples; those without a value are left out. */
export const facts = (kind, list) => html("dl", { class: kind }, list.filter((fact) => fact && fact[1]).map(
  ([name, value, note]) => html("div", { "data-key": name }, html("dt", {}, name), html("dd", {}, value),
    note && html("dd", { class: "soft" }, note))));

export const panel = (title, ...content) =>
  html("section", { class: "panel", "data-key": title }, html("h2", {}, title), content);

/* ---- refreshing ---- */

const REFRESH_MS = 2000, TIMEOUT_MS = 15000;

/* The JSON or the text at this path. null: it was not found. */
export async function load(path) {
  const answer = await fetch(path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (answer.status === 404) return null;
  if (!answer.ok) throw Object.assign(new Error((await answer.text()).trim()), { status: answer.status });
  return answer.headers.get("Content-Type").includes("json") ? answer.json() : answer.text();
}

/* Calls `fetcher`, then the drawing function that it resolves to, again and again while the page is visible. Returns
   a function that does so at once; answers to earlier calls are then dropped. */
export function follow(server, fetcher) {
  const trouble = document.getElementById("trouble");
  let timer, latest = 0;
  async function refresh() {
    const turn = ++latest;
    let problem = "";
    clearTimeout(timer);
    try {
      const draw = await fetcher();
      if (turn === latest) problem = draw() ?? "";
    } catch (error) {
      console.error(error);
      problem = error.status ? `The ${server} refused the request: ${error.message}` :
        `The ${server} does not respond, so this page is out of date. Retrying…`;
    }
    if (turn !== latest) return;
    render(trouble, problem);
    trouble.hidden = problem === "";
    timer = setTimeout(() => document.hidden || refresh(), REFRESH_MS);
  }
  document.addEventListener("visibilitychange", () => document.hidden || refresh());
  refresh();
  return refresh;
}

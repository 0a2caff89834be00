// SPDX-License-Identifier: BSD-2-Clause
// @ts-check
// Fetches the page again each second and changes only the nodes that differ, so that focus, selection,
// open details and the scroll position stay.

const interval = 1000; // all times are milliseconds
const staleAfter = 5000;
const timeout = 15000;

/** @param {string} id */
const byID = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
const page = byID("page");
const filter = /** @type {HTMLInputElement} */ (byID("filter"));

let updated = Date.now();
let title = document.title;
let failure = ""; // why the last request failed
let pendingSince = 0;

/** @param {Node} node */
const keyOf = (node) => (node instanceof Element && node.id) || node.nodeName;

/**
 * morph makes a node equal to next, from which it may take children.
 * @param {Node} node
 * @param {Node} next
 */
function morph(node, next) {
  if (node.isEqualNode(next)) return;
  if (!(node instanceof Element && next instanceof Element)) {
    node.nodeValue = next.nodeValue;
    return;
  }
  for (const name of new Set([...node.getAttributeNames(), ...next.getAttributeNames()])) {
    const value = next.getAttribute(name);
    if (name === "open" || value === node.getAttribute(name)) continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const child of node.childNodes) {
    if (!unused.get(keyOf(child))?.push(child)) unused.set(keyOf(child), [child]);
  }
  const children = [...next.childNodes].map((wanted) => {
    const old = unused.get(keyOf(wanted))?.shift();
    if (old) morph(old, wanted);
    return old ?? wanted;
  });
  for (const child of [...unused.values()].flat()) child.remove();
  // An element loses its focus when it is moved, so the text between elements moves instead.
  let place = node.firstChild;
  for (const child of children) {
    while (child instanceof Element && place instanceof Text) place = place.nextSibling;
    if (child === place) place = place.nextSibling;
    else node.insertBefore(child, place);
  }
}

/**
 * applyFilter hides what lacks a word of the filter, and the groups in which nothing is left.
 * @param {Element} root
 */
function applyFilter(root) {
  const unmatched = root.querySelector("#unmatched");
  filter.hidden = !unmatched;
  if (!unmatched) return; // only the overview has a filter
  const words = filter.value.toLowerCase().split(/\s+/);
  /** @param {Element} group */
  const empty = (group) => !group.querySelector("[data-words]:not([hidden])");
  for (const item of root.querySelectorAll("[data-words]")) {
    const text = (item.getAttribute("data-words") ?? "").toLowerCase();
    item.toggleAttribute("hidden", !words.every((word) => text.includes(word)));
  }
  for (const group of root.querySelectorAll("[data-group]")) group.toggleAttribute("hidden", empty(group));
  unmatched.toggleAttribute("hidden", !empty(root));
}

// The filter is kept in the fragment of the address, which Back, a reload and a bookmark restore.
function restoreFilter() {
  filter.value = new URLSearchParams(location.hash.slice(1)).get("filter") ?? "";
  applyFilter(page);
}

function saveFilter() {
  applyFilter(page);
  history.replaceState(null, "", `#${filter.value && new URLSearchParams({ filter: filter.value })}`);
}

/** @param {Document} doc */
const assetsOf = (doc) =>
  [...doc.querySelectorAll('[href^="assets/"], [src^="assets/"]')].map((e) => e.getAttribute("href") ?? e.getAttribute("src")).join();

/** load returns why the page was not updated, or "". */
async function load() {
  // fetch refuses an address that has a password.
  const response = await fetch(location.origin + location.pathname + location.search, { signal: AbortSignal.timeout(timeout) });
  const doc = new DOMParser().parseFromString(await response.text(), "text/html");
  const next = doc.getElementById("page");
  const reason = doc.querySelector("#failure p");
  if (!next) return `The server answers with status ${response.status}.`;
  if (reason) return reason.textContent ?? "";
  if (assetsOf(doc) !== assetsOf(document)) location.reload(); // satld was upgraded
  applyFilter(next);
  const focused = document.activeElement;
  morph(page, next);
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true });
  title = doc.title;
  updated = Date.now();
  return "";
}

function showAge() {
  const now = Date.now();
  const hangs = pendingSince > 0 && now - pendingSince >= interval && now - updated > staleAfter;
  const stale = failure !== "" || hangs;
  const seconds = Math.round((now - updated) / 1000);
  byID("stale").hidden = !stale;
  byID("live").hidden = stale;
  byID("age").textContent = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  byID("reason").textContent = failure || "satld does not answer.";
  // A hidden tab does not poll, so its title must not claim a state.
  document.title = document.hidden ? "paused · satld" : stale ? "stale · satld" : title;
}

async function tick() {
  showAge();
  if (document.hidden || pendingSince > 0) return;
  pendingSince = Date.now();
  failure = await load().catch((error) => `satld does not answer (${error.message}).`);
  pendingSince = 0;
  showAge();
}

filter.addEventListener("input", saveFilter);
window.addEventListener("hashchange", restoreFilter);
page.addEventListener("click", ({ target }) => {
  const link = target instanceof Element && target.closest("a");
  if (link) link.hash = location.hash; // for another period, and for the way back from a service
});
document.addEventListener("keydown", (event) => {
  if (event.key === "/" && event.target !== filter && !filter.hidden && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    filter.focus();
  }
});
document.addEventListener("visibilitychange", tick);
restoreFilter();
showAge();
setInterval(tick, interval);

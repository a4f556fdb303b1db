// The pages work without this script. It keeps their data and ages current, reads folders, copies texts, and finds the search field.

const find = (selector, root = document) => root.querySelector(selector);
const parse = (html) => new DOMParser().parseFromString(html, "text/html");

// Ages count from the clock of the node, as a viewer's clock can be wrong.
let clockOffset = 0;

function setClock(page) {
  if (page.body.dataset.now) clockOffset = Date.parse(page.body.dataset.now) - Date.now();
}

function age(seconds) {
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h`;
  if (seconds < 2 * 86400) return "1 day";
  if (seconds < 60 * 86400) return `${Math.floor(seconds / 86400)} days`;
  const months = Math.floor(seconds / 2628000);
  return months < 24 ? `${Math.max(2, months)} months` : `${Math.floor(months / 12)} years`;
}

// A time of more than a week ago keeps the date that the node has written.
function showAges(root) {
  for (const time of root.querySelectorAll("time[datetime]:not(.date)")) {
    const seconds = Math.max(0, Math.floor((Date.now() + clockOffset - Date.parse(time.dateTime)) / 1000));
    const isDuration = time.classList.contains("for");
    if (!isDuration && seconds >= 7 * 86400 && time.textContent) continue;
    const text = isDuration ? age(seconds) : `${age(seconds)} ago`;
    if (time.textContent !== text) time.textContent = text;
  }
}

// Two nodes of a page are the same thing if they have the same key. A row without a name of its own is known by its first link.
function key(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) return node.nodeName;
  const link = node.localName === "li" ? find("a", node)?.getAttribute("href") : "";
  const name = node.dataset.key ?? node.getAttribute("name") ?? node.getAttribute("value") ?? (node.id || link);
  return `${node.localName} ${name}`;
}

// Changes only what differs, so that focus, selection, typed text and open folders stay.
function merge(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.nodeValue = fresh.nodeValue;
    return;
  }
  const isReadApart = old.dataset.src && old.dataset.src === fresh.dataset.src;
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    if (name === "open" || old.getAttribute(name) === fresh.getAttribute(name)) continue;
    if (fresh.hasAttribute(name)) old.setAttribute(name, fresh.getAttribute(name));
    else old.removeAttribute(name);
  }
  if (!isReadApart) mergeChildren(old, fresh);
}

function mergeChildren(old, fresh) {
  const unused = Map.groupBy([...old.childNodes].reverse(), key);
  const pairs = [...fresh.childNodes].map((child) => [unused.get(key(child))?.pop(), child]);
  for (const gone of [...unused.values()].flat()) gone.remove();
  let next = old.firstChild;
  for (const [kept, child] of pairs) {
    if (kept && kept === next) next = next.nextSibling;
    else old.insertBefore(kept ?? child, next);
    if (kept) merge(kept, child);
  }
}

function show(page) {
  const focused = document.activeElement;
  setClock(page);
  showAges(page);
  document.title = page.title;
  for (const part of [".top", "main", "footer"]) merge(find(part), find(part, page));
  mergeChildren(bar, find("#node-gone", page));
  // A row that has moved loses the focus.
  if (document.activeElement !== focused) focused?.focus({ preventScroll: true });
}

// A list with `data-src` comes from another page, and is read while it can be seen.
const reading = new Set();
const UNREADABLE = '<li><span class="fact soft">This cannot be read now.</span></li>';

async function readPart(list) {
  if (reading.has(list) || list.closest("details:not([open])")) return;
  reading.add(list);
  try {
    const part = find("#part", parse(await (await fetch(list.dataset.src)).text()));
    mergeChildren(list, part ?? parse(UNREADABLE).body);
  } catch {
    // The list keeps what it has, and the bar tells that the node is gone.
  }
  reading.delete(list);
}

const readParts = () => document.querySelectorAll("[data-src]").forEach(readPart);

// The address of the page is also the stream of its versions. The node sends a heartbeat every 3 s.
const SILENCE_MS_MAX = 8000;
const RETRY_MS = 1000;
const BUSY_RETRY_MS = 10000;
const bar = find("#node-gone");
let heardAt = Date.now();
let stream;
let timer;

function follow() {
  stream?.close();
  clearTimeout(timer);
  // A browser has only six connections to a node, so a tab that is not seen gives its own up.
  if (document.hidden) return;
  // The page of an artifact says which version it shows, so that a node that is behind waits.
  const version = find("[data-version]")?.dataset.version;
  const shown = version ? `&shown=${encodeURIComponent(version)}` : "";
  stream = new EventSource(location.pathname + location.search + shown);
  timer = setTimeout(lose, SILENCE_MS_MAX);
  stream.addEventListener("page", (event) => {
    hear();
    show(parse(JSON.parse(event.data)));
  });
  stream.addEventListener("heartbeat", () => {
    hear();
    readParts();
  });
  stream.addEventListener("end", () => {
    stream.close();
    clearTimeout(timer);
  });
  stream.addEventListener("busy", lose);
  stream.addEventListener("error", lose);
}

function hear() {
  heardAt = Date.now();
  bar.hidden = true;
  clearTimeout(timer);
  timer = setTimeout(lose, SILENCE_MS_MAX);
}

function lose(event) {
  const isBusy = event?.type === "busy";
  stream.close();
  clearTimeout(timer);
  find("time", bar).dateTime = new Date(heardAt + clockOffset).toISOString();
  showAges(bar);
  bar.hidden = false;
  bar.classList.toggle("is-busy", isBusy);
  timer = setTimeout(follow, isBusy ? BUSY_RETRY_MS : RETRY_MS);
}

// The clipboard is there only over TLS and on this machine. Elsewhere a selection is copied.
async function copy(button) {
  try {
    await navigator.clipboard.writeText(button.dataset.copy);
  } catch {
    const field = Object.assign(document.createElement("textarea"), { className: "said", value: button.dataset.copy });
    document.body.append(field);
    field.select();
    document.execCommand("copy");
    field.remove();
    button.focus();
  }
  const say = (icon, text) => {
    find("use", button).setAttribute("href", icon);
    find(".said").textContent = text;
  };
  say("#copied", "Copied");
  setTimeout(say, 1500, "#copy", "");
}

document.addEventListener("click", (event) => {
  const button = event.target.closest(".copy");
  if (button) copy(button);
});

document.addEventListener("keydown", (event) => {
  const search = find("[name=q]");
  if (!search || event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  search.focus();
  search.select();
});

// On the first page, a text that is pasted anywhere goes into the search field.
document.addEventListener("paste", (event) => {
  const search = find(".find [name=q]");
  if (!search || event.target.closest("input")) return;
  event.preventDefault();
  search.value = event.clipboardData.getData("text").trim();
  search.focus();
});

document.addEventListener("toggle", readParts, { capture: true });
setClock(document);
setInterval(showAges, 1000, document);
readParts();
if ("live" in document.body.dataset) {
  document.addEventListener("visibilitychange", follow);
  follow();
}

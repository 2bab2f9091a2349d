// Builds elements and formats values. Strings always become text nodes, never markup.
"use strict";

let timeZone = "UTC";

function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(tag);
  element.classList.add(...classes);
  element.append(...children.flat(Infinity).filter(Boolean));
  return element;
}

const withProperties = Object.assign;
const ofType = (records, ...types) => records.filter((record) => types.includes(record.type));
const badge = (tone, text) => h(`span.badge.${tone}`, text);
const item = (heading, ...lines) => h("div.item", heading, lines.filter(Boolean).map((line) => h("p", h("small", line))));
const prose = (text) => text.split("`").map((part, index) => (index % 2 ? h("code", part) : part));
const orElse = (items, text) => (items.length ? items : h("p", text));
const date = (time) => new Date(typeof time === "number" ? time * 1000 : time).toLocaleString("sv", { timeZone });

function span(seconds) {
  if (seconds < 300) return `${Number(seconds.toFixed(1))} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86400)} days`;
}

function table(headings, rows) {
  const row = (tag, cells) => h("tr", cells.map((cell) => h(tag, cell)));
  return rows.length > 0 && h("div.scroll", h("table", row("th", headings), rows.map((cells) => row("td", cells))));
}

// The ID lets `redraw` keep the element's state.
const disclosure = (id, summary, ...children) => h("details.item", withProperties(h("summary", summary), { id }), children);

function folded(id, items, count) {
  return [items.slice(0, count), items.length > count && disclosure(id, `${items.length - count} more`, items.slice(count))];
}

function caveats(records) {
  const text = (one) => (one.node ? `Cannot read ${one.node}: ${one.message}` : `Note: ${one.message}`);
  return ofType(records, "unreadable", "note").filter((one) => one.message).map((one) => h("p", h("small", prose(text(one)))));
}

// Replaces an element's children if they differ, and keeps the focus and the open disclosures.
function redraw(target, ...children) {
  const next = target.cloneNode();
  next.append(...h("div", children).childNodes);
  const focused = target.contains(document.activeElement) && document.activeElement.id;
  for (const summary of next.querySelectorAll("summary")) {
    summary.parentNode.open = document.getElementById(summary.id)?.parentNode.open ?? false;
  }
  if (next.isEqualNode(target)) return;
  target.replaceChildren(...next.childNodes);
  if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
}

document.getElementById("theme").onclick = () => {
  const style = document.documentElement.style;
  const isDark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  style.colorScheme = isDark ? "light" : "dark";
};

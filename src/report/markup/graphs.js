// Draws the metrics from Prometheus, with releases and incidents on the same axis.

const GRAPH_PERIODS = { Hour: 3600, Day: 86400, Week: 604800 };
const LEGEND_ENTRIES = 6;

function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children.flat());
  return element;
}

const amount = (value, unit) => `${value.toLocaleString("en", { maximumSignificantDigits: 3 })} ${unit}`.replace(" /", "/").trim();

// Returns the lowest round number that is at least `value`.
function ceiling(value) {
  const power = 10 ** Math.floor(Math.log10(value || 1));
  return [1, 2, 4, 6, 8, 10].find((factor) => factor * power >= value) * power;
}

function graphMarks(records) {
  const releases = ofType(records, "release").map((one) => ({
    time: Date.parse(one.time) / 1000, tone: "info", text: `${one.result === "failed" ? "failed " : ""}release of ${one.app}: ${one.subject ?? one.image}`,
  }));
  const incidents = ofType(records, "incident").map((one) => ({ time: one.start, tone: one.is_planned ? "neutral" : "critical", text: one.summary }));
  return [...new Map([...releases, ...incidents].map((one) => [`${Math.round(one.time)} ${one.tone}`, one])).values()];
}

function graphView({ title, unit, series }, { since, until, step }, marks) {
  const x = (time) => ((1000 * (time - since)) / (until - since)).toFixed(1);
  const top = ceiling(Object.values(series).flat().reduce((most, [, value]) => Math.max(most, value), 0));
  const lines = Object.entries(series).map(([name, points], index) => {
    const [position, value] = points.at(-1);
    const current = since + (position + 3) * step >= until ? value : null;
    return { name, points, current, colour: `oklch(0.62 0.16 ${(250 + 137.5 * index) % 360})` };
  });
  // A missing sample leaves a gap, and `h0` draws a single sample as a dot.
  const path = ({ name, points, colour }) => svg("path", {
    stroke: colour,
    d: points.map(([at, value], index) => `${points[index - 1]?.[0] === at - 1 ? "L" : "M"}${x(since + at * step)} ${(100 - (100 * value) / top).toFixed(1)}h0`).join(""),
  }, svg("title", {}, name));
  const mark = ({ time, tone, text }) => svg("path", { class: `event ${tone}`, d: `M${x(time)} 0v100` }, svg("title", {}, `${date(time)} ${text}`));
  const key = ({ name, current, colour }) => {
    const element = h("small.key", `${name} `, h("b", current === null ? "–" : amount(current, "")));
    element.style.setProperty("--tone", colour);
    return element;
  };
  const tick = (share) => h("small", date(since + share * (until - since)).slice(until - since > 43200 ? 5 : 11, 16));
  const keys = lines.toSorted((one, other) => (other.current ?? -1) - (one.current ?? -1)).map(key);
  return h("article.graph", h("div.axis", h("b", title), h("small", `0 to ${amount(top, unit)}`)),
    svg("svg", { viewBox: "0 0 1000 100", preserveAspectRatio: "none", role: "img", "aria-label": title },
      svg("path", { class: "grid", d: "M0 0h1000M0 50h1000M0 100h1000" }), marks.map(mark), lines.map(path)),
    h("div.axis", [0, 0.5, 1].map(tick)), h("div.legend", folded(`legend-${title}`, keys, LEGEND_ENTRIES)));
}

function graphsView(record, others) {
  if (!record) return null;
  const { data, node } = record;
  const marks = graphMarks(others).filter(({ time }) => time >= data.since && time <= data.until);
  const graphs = data.graphs.filter((graph) => Object.keys(graph.series).length).map((graph) => graphView(graph, data, marks));
  return [
    h("div.graphs", orElse(graphs, "Prometheus has no samples yet.")),
    h("p.legend", h("small", "Dashed lines:"), h("small.key.info", "release"), h("small.key.critical", "incident"), h("small.key.neutral", "planned work"),
      h("small", `From ${node}, in ${timeZone}.`)),
  ];
}

// Polls the console's server, and shows the verdict and the panels.

const PANELS = [
  { title: "Nodes", commands: /^status/, view: nodesPanel, isWide: true },
  { title: "Graphs", commands: { test: (command) => command === `console --graphs=${graphPeriod}` }, view: graphsPanel, isWide: true },
  { title: "Timeline", commands: /^why$/, view: timelinePanel, isWide: true },
  { title: "Alerts", commands: /^alerts/, view: alertsPanel },
  { title: "Forecast", commands: /^forecast/, view: forecastPanel },
  { title: "Data", commands: /^(explain|backup)/, view: dataPanel },
  { title: "Applications", commands: /^app/, view: applicationsPanel },
  { title: "Changes", commands: /^drift/, view: changesPanel },
  { title: "Insights", commands: /^insights/, view: insightsPanel, isWide: true },
];
const PERIODS = { "15 min": 900, "1 h": 3600, "6 h": 21600, "24 h": 86400 };

let state = { now: 0, sources: {} };
let received = 0;
let isConnected = true;
let period = PERIODS["1 h"];

const age = (source) => state.now - source.time + (Date.now() - received) / 1000;
const isStale = (source) => !isConnected || source.error || (source.time && age(source) > 2 * source.interval + 40);
const recordsOf = (command, ...types) => ofType(state.sources[command]?.records ?? [], ...types);

let graphPeriod = GRAPH_PERIODS.Hour;

function periodButtons(id, periods, chosen, choose) {
  const button = ([label, seconds]) => withProperties(h("button", label), {
    id: `${id}-${seconds}`,
    ariaPressed: seconds === chosen,
    onclick() {
      choose(seconds);
      show();
    },
  });
  return h("div.legend", Object.entries(periods).map(button));
}

function timelinePanel(records) {
  return [periodButtons("period", PERIODS, period, (seconds) => (period = seconds)), timelineView(records, period, 4)];
}

function graphsPanel(records) {
  const all = Object.values(state.sources).flatMap((source) => source.records);
  return [periodButtons("graphs", GRAPH_PERIODS, graphPeriod, (seconds) => (graphPeriod = seconds)), graphsView(ofType(records, "graphs")[0], all)];
}

// Returns links to the panels that need attention even if the cluster is healthy.
function reminders() {
  return [
    ["Alerts", "firing alerts", recordsOf("alerts", "alert").filter((alert) => !alert.is_silenced)],
    ["Timeline", "incidents in 24 h", recordsOf("why", "incident").filter((incident) => !incident.is_planned)],
    ["Forecast", "due soon", recordsOf("forecast", "prediction").filter((prediction) => prediction.is_due)],
    ["Data", "stores without a backup", recordsOf("explain data", "store").filter((store) => !store.is_protected)],
    ["Changes", "drifted", recordsOf("drift-check", "drift")],
  ].map(([id, text, list]) => list.length && withProperties(h("a.badge.warning", `${text}: ${list.length}`), { href: `#${id}` }));
}

// Returns the tone, the headline and the details of the banner.
function verdict() {
  const [source, [status]] = [state.sources.status, recordsOf("status", "status")];
  if (!isConnected) return ["neutral", "Disconnected", h("p", prose("This page is out of date. Start `hacluster console` again."))];
  if (source && isStale(source)) return ["warning", "The state is unknown", h("p", source.error ?? "The last check is too old.")];
  if (!status) return ["neutral", "Connecting to the nodes…"];
  const lost = status.members.filter(isLost).map((member) => member.host);
  const problems = [...status.problems, ...status.unknown];
  // The headline leaves out the cause and the remedy, which the list has.
  const brief = (text = "") => text.split(/[:;] /)[0];
  const loss = lost.length > 0 && `${lost.join(", ")} ${lost.length > 1 ? "are" : "is"} unreachable`;
  const primary = status.members.find((member) => member.role === "leader" && member.healthy);
  const writes = primary ? `PostgreSQL runs with ${primary.host} as the primary.` : "";
  const outages = status.outages.map((name) => name.replace(/^postgres$/, "PostgreSQL").replace(/^vip\.(.*)/, "the $1 VIP"));
  const [tone, headline, effect] = {
    healthy: ["good", "✓ Healthy", `All nodes respond. ${writes}`],
    degraded: ["warning", `▲ Degraded: ${loss || brief(problems[0])}`, `No service is known to be down. ${writes}`],
    down: ["critical", `✕ Outage of ${new Intl.ListFormat("en").format(outages)}`, loss && `${loss}.`],
    unknown: ["warning", `Partly unknown: ${loss || brief(problems[0]) || "a node is unreachable"}`, writes],
  }[status.state];
  const list = h("ul", problems.map((text) => h("li", prose(text))));
  const others = [...new Set(problems.map(brief))].filter((text) => !headline.includes(text) && !lost.some((host) => text.split(" ").includes(host)));
  return [tone, headline,
    status.failover_blocker && h("p", h("b", "Failover is impossible: "), prose(status.failover_blocker), "."),
    others.length > 0 && h("p", prose(`Also: ${others.slice(0, 4).join("; ")}${others.length > 4 ? "; …" : "."}`)),
    h("p", effect, " ", reminders()), problems.length > 0 && disclosure("problems", `Details (${problems.length})`, list)];
}

function showPanel({ title, commands, view, isWide }) {
  const sources = Object.entries(state.sources).filter(([command]) => commands.test(command)).map(([, source]) => source);
  if (!sources.length) return;
  if (!document.getElementById(title)) {
    const section = h(isWide ? "section.wide" : "section", h("header", h("h2", title), h("small")), h("div"));
    document.querySelector("main").append(withProperties(section, { id: title }));
    document.querySelector("nav").append(withProperties(h("a", title), { href: `#${title}` }));
  }
  const [section, loaded] = [document.getElementById(title), sources.filter((source) => source.time)];
  section.querySelector("header small").textContent = [
    section.classList.toggle("stale", sources.some(isStale)) && "Stale",
    loaded.length && `updated ${span(Math.round(Math.max(...loaded.map(age))))} ago`,
    ...sources.map((source) => source.error ?? (!source.time && "loading…")),
  ].filter(Boolean).join(" · ");
  if (loaded.length || view === graphsPanel) redraw(section.lastChild, view(loaded.flatMap((source) => source.records)));
}

function show() {
  const [tone, headline, ...details] = verdict();
  document.title = `${headline} · ${document.querySelector("h1").textContent}`;
  redraw(document.getElementById("verdict"), h(`div.banner.${tone}`, h("h2", prose(headline)), details));
  PANELS.forEach(showPanel);
}

async function poll() {
  try {
    state = await (await fetch(`/state${location.search}`, { signal: AbortSignal.timeout(8000) })).json();
    [received, isConnected] = [Date.now(), true];
  } catch {
    isConnected = false;
  }
  const isStarting = isConnected && !state.sources.status?.time && !state.sources.status?.error;
  setTimeout(poll, isStarting ? 200 : 2000);
  show();
}

poll();

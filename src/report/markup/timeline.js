// Draws the output of `why`: one lane for each node, and the incidents.

const STATES = {
  primary: ["info", "primary"],
  up: ["replica", "reaches the primary"],
  stopped: ["neutral", "its replica is stopped"],
  down: ["warning", "reaches no primary"],
  blocked: ["warning", "waits for a standby"],
  off: ["critical", "down"],
};

function lanes(records, since) {
  const { until, nodes, states, availability } = ofType(records, "timeline")[0];
  const percent = (time) => (100 * (Math.min(Math.max(time, since), until) - since)) / (until - since);
  const bar = (tone, from, to, text) => {
    const element = withProperties(h(`span.${tone}`), { title: `${date(from)} ${text}` });
    element.style.left = `${percent(from)}%`;
    if (tone !== "mark") element.style.width = `${percent(to) - percent(from)}%`;
    return to >= since && from <= until && element;
  };
  const periods = (changes = []) =>
    changes.map((change, index) => ({ ...change, end: changes[index + 1]?.time ?? until })).filter((one) => STATES[one.state]);
  const events = (node) => ofType(records, "node_event").filter((event) => event.node === node);
  const lane = (name, selector, ...bars) => [h("span", name), h(selector, bars)];
  const nodeLane = (node) => lane(node, "div.lane",
    periods(states[node]).map(({ state, is_member_stopped, time, end }) => {
      const [tone, text] = STATES[is_member_stopped ? "stopped" : state];
      return bar(tone, time, end, text);
    }),
    events(node).map((event) => bar("mark", event.time, event.time, event.text)));
  const clusterLane = (name, kind, tone) => lane(name, "div.lane.plain",
    events("").filter((event) => event.kind === kind).map((event) => bar(tone, event.time, event.until ?? event.time, event.text)));
  const writable = Object.values(states).flatMap((changes) => periods(changes)).filter((one) => ["up", "primary"].includes(one.state));
  const tick = (share) => h("small", date(since + share * (until - since)).slice(until - since > 43200 ? 5 : 11, 16));
  return [
    withProperties(h("div.lanes",
      lane(h("b", "Writes"), "div.lane",
        writable.map((one) => bar("good", one.time, one.end, "writable")),
        availability.outages.map(([from, to]) => bar("critical", from, to, `${span(to - from)} without writes`))),
      nodes.map(nodeLane),
      clusterLane("Runs", "run", "neutral"),
      events("").some((event) => event.kind === "alert") && clusterLane("Alerts", "alert", "warning"),
      h("small", timeZone), h("div.axis", [0, 0.25, 0.5, 0.75, 1].map(tick)),
    ), { role: "img", ariaLabel: "Timeline of the incidents and events that are listed below" }),
    h("p.legend", ["primary", "up", "stopped", "down", "off"].map((state) => h(`small.key.${STATES[state][0]}`, STATES[state][1])),
      h("small", "● event"), h("small", "▨ no record")),
  ];
}

const eventTable = (events) => table(["Time", "Node", "Event"], events.map((event) => [date(event.time), event.node, event.text]));

function promotionView({ from, to, lost_commits: { summary, wal } }) {
  return h("p", `The primary moved from ${from ?? "an unknown node"} to ${to}. Lost commits: ${summary}. `, wal && [
    `Committed from ${date(wal.first)} to ${date(wal.last)} in ${Object.keys(wal.tables).join(", ") || "no table"}. `,
    `${wal.kept_segments} of ${wal.segments} WAL files are kept in `, h("code", wal.directory),
  ]);
}

function incidentView(incident) {
  const { start, downtime_seconds: downtime, last_change: change, promotions } = incident;
  const counts = promotions.map((promotion) => promotion.lost_commits.transactions);
  const lost = counts.reduce((sum, count) => sum + count, 0);
  return disclosure(`incident-${Math.round(start)}-${incident.cause}`, [
    h("small", date(start)), " ", h("b", prose(incident.summary)), " ",
    incident.is_ongoing && badge("critical", "ongoing"),
    downtime > 0 && badge(incident.is_planned ? "neutral" : "warning", `${span(downtime)} without writes`),
    downtime === null && badge("neutral", "downtime not recorded"),
    lost > 0 && badge("critical", `lost transactions: ${lost}`),
    counts.includes(null) && incident.cause !== "restore" && badge("neutral", "lost commits unknown"),
  ], promotions.map(promotionView), change && h("p", `Last change: ${change.text} at ${date(change.time)}.`), eventTable(incident.evidence));
}

function timelineView(records, seconds, shownIncidents) {
  const { since, until, time_zone, states } = ofType(records, "timeline")[0];
  timeZone = time_zone ?? "UTC";
  const [incidents, events] = [ofType(records, "incident"), ofType(records, "node_event")];
  const first = Math.min(until - 300, ...[events, ...Object.values(states)].map((list) => list[0]?.time ?? until));
  return [
    lanes(records, Math.max(since, first, until - seconds)),
    incidents.length ? folded("incidents", incidents.map(incidentView).reverse(), shownIncidents) : item(`No incidents since ${date(since)}.`),
    disclosure("events", `All ${events.length} events`, eventTable(events), caveats(ofType(records, "note"))),
    caveats(ofType(records, "unreadable")),
  ];
}

function showPostMortem() {
  const main = document.querySelector("main");
  main.append(h("section.wide", timelineView(JSON.parse(main.dataset.records), Infinity, Infinity)));
  for (const details of main.querySelectorAll("details")) details.open = true;
}

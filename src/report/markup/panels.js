// The console's panels. Each function takes the records of one or more commands.

const HEALTH_TONES = { true: "good", false: "warning", null: "neutral" };
const isLost = (member) => !member.reachable && !member.healthy;
const isLeader = (member) => /^(standby.)?leader/.test(member.role ?? "") && !isLost(member);

function nodeCard(status, node) {
  const member = status.members.find((one) => one.host === node.name) ?? { health: "unknown" };
  const heading = h("h3", node.name, h("small", node.address));
  if (isLost(member)) {
    const cause = status.unreachable.find(([host]) => host === node.name)?.[1].split("\n")[0];
    return h("article.node.critical", heading, h("p", badge("critical", "✕ Unreachable")), h("small", cause));
  }
  const vips = Object.entries(status).filter(([key, vip]) => key.endsWith("vip") && vip?.holders?.includes(node.name));
  const services = status.services.filter((service) => service.host === node.name);
  const failing = services.filter((service) => !service.healthy);
  const isOutage = status.outages.includes("postgres");
  // A replica has nothing to stream while there is no primary.
  const isWaiting = isOutage && !isLeader(member) && /^(running|in archive recovery)$/.test(member.state) && !/DOWN/.test(member.etcd);
  const tone = failing.some((service) => service.healthy === false) ? "warning" : isWaiting ? "neutral" : HEALTH_TONES[member.healthy];
  const lag = !isLeader(member) && member.lag && member.lag !== "-" && `, lag ${member.lag}`;
  const effectView = (effect) => {
    const afterFailover = status.failover_blocker ? "no writes, because failover is impossible" : "writes resume after a failover";
    const writes = isOutage ? "no writes, as now" : isLeader(member) ? afterFailover : "$&";
    const text = effect.replace("tolerated: ", "").replace(/writes continue/, writes);
    return h(/: (no |unavailable)/.test(text) ? "p.outage" : "p", prose(text));
  };
  return h(`article.node.${tone}`, heading,
    h("p", member.role && badge(isLeader(member) ? "info" : "neutral", member.role === "leader" ? "★ primary" : member.role.replace("_", " ")),
      vips.map(([, vip]) => badge("info", `VIP ${vip.address}`)), tone === "warning" && badge(tone, "unhealthy")),
    member.state && h("div", isWaiting ? "PostgreSQL: waits for a primary" : [`PostgreSQL: ${member.state}`, tone === "warning" && member.state === "running" ? "" : lag]),
    h("small", [member.etcd && "etcd", ...new Set(services.map((service) => service.component))].filter(Boolean).join(" · ")),
    failing.map((service) => h("div", badge(HEALTH_TONES[service.healthy], `${service.unit} ${service.state}`))),
    h("footer", h("small", `If ${node.name} fails${status.members.some(isLost) ? " too" : ""}`),
      orElse(node.next_loss.map(effectView), "No outage.")));
}

function nodesPanel(records) {
  return h("div.nodes", ofType(records, "node").map((node) => nodeCard(ofType(records, "status")[0], node)));
}

function alertsPanel(records) {
  const tone = (alert) => (alert.is_silenced ? "neutral" : alert.severity === "critical" ? "critical" : "warning");
  const view = (alert) => item([badge(tone(alert), alert.name), alert.summary],
    [`Since ${date(alert.since)}${alert.is_silenced ? ", silenced" : ""}. `, h("code", alert.command)]);
  return orElse(ofType(records, "alert").map(view), "No alert is firing.");
}

function dataPanel(records) {
  const range = (backups, one) => item(`${date(one.from)} to ${date(one.to)}`, `${backups.component ?? "PostgreSQL"}, timeline ${one.timeline}, ${one.state}`);
  const ranges = ofType(records, "backups").flatMap((backups) => (backups.ranges ?? []).map((one) => range(backups, one)).reverse());
  const store = (one) => item(
    [badge(one.is_protected ? "neutral" : "warning", one.is_protected ? one.store : `${one.store}: no backup`), one.backup],
    [prose(`Copies: ${one.copies}. Loss if all its nodes are destroyed: ${one.loss.replace(/: (.*)/, " ($1)")}. `), one.restore && h("code", one.restore)]);
  return [
    ofType(records, "backup_problem").map((problem) => item([badge("critical", "problem"), prose(problem.message)])),
    orElse(ofType(records, "store").map(store), "The inventory has no persistent data."),
    ofType(records, "backups").length > 0 && [h("p", h("b", "Recoverable ranges")), ranges.length ? folded("ranges", ranges, 2) : "None."],
  ];
}

function applicationsPanel(records) {
  const tones = { current: "good", failed: "critical", replaced: "neutral" };
  const view = (one) => item([badge(tones[one.result], one.result), one.image, " ", h("small", date(one.time))],
    [one.commit?.slice(0, 7), one.subject, one.user && `by ${one.user}`].filter(Boolean).join(" "));
  const byApplication = [...Map.groupBy(ofType(records, "release").reverse(), (release) => release.app)];
  return orElse(byApplication.map(([name, releases]) => [
    h("p", h("b", name), " ", releases.some((one) => one.result === "replaced") && h("code", `hacluster app rollback ${name}`)),
    folded(`releases-${name}`, releases.map(view), 3),
  ]), "No release is recorded.");
}

function forecastPanel(records) {
  const view = (one) => item(
    [badge(one.is_due ? "warning" : "neutral", one.time ? date(one.time).slice(0, 10) : "at any time"), one.summary],
    one.is_due && one.evidence, prose(one.remedy));
  return [folded("predictions", ofType(records, "prediction").map(view), 4), caveats(records)];
}

function insightsPanel(records) {
  const { availability_percent: percent, availability_target: target, queries_since: since } = ofType(records, "insights_summary")[0];
  const finding = (one) => item([badge("warning", one.kind.replaceAll("_", " ")), `${one.subject} in ${one.database} on ${one.node}`],
    [one.evidence, ". ", h("code", one.sql)]);
  const query = (one) => [span(one.milliseconds / 1000), `${one.calls}`, `${(one.milliseconds / one.calls).toFixed(1)} ms`,
    one.database, h("code", one.query.slice(0, 160))];
  return [
    percent !== null && h("p", badge(percent < target ? "warning" : "good", `${percent.toFixed(3)} %`), `availability of writes in the last day; the target is ${target} %.`),
    folded("findings", ofType(records, "finding").map(finding), 5),
    since && table(["Total", "Calls", "Mean", "Database", `Top queries since ${date(since)}`], ofType(records, "query").map(query)),
    caveats(records),
  ];
}

function changesPanel(records) {
  if (!ofType(records, "drift_summary").length) return h("p", "Not checked, because a run of hacluster was in progress.");
  const view = (one) => item([badge(one.type === "drift" ? "warning" : "info", one.type), one.id ?? one.host], one.differences?.join("; "));
  const changes = ofType(records, "drift", "pending", "unreadable", "unreachable").map(view);
  if (!changes.length) return h("p", "The nodes match the inventory.");
  return [folded("differences", changes, 5), h("p", "Review them with ", h("code", "hacluster plan"))];
}

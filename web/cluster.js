// Shows the cluster at a glance: its health, its members, and plots.
import {call, permissions} from "./api.js";
import {describeBackup} from "./backup.js";
import {idText, sizeText} from "./bytes.js";
import {el, repeat, report, table, update} from "./dom.js";
import {addButton, disarmButton, memberButtons, nameOf} from "./members.js";
import {formatSpan} from "./moment.js";
import {colorOf, Plots} from "./plots.js";
import {showQuotas} from "./quotas.js";
import {describeSites} from "./sites.js";

const ALARMS = {
  NOSPACE: "has run out of disk space, so puts are refused. Free some space.",
  CORRUPT: "has other data than the rest, so all writes are refused. Replace the member.",
};

// Returns a word such as "stuck", or nothing if the member is well or does not say.
const ailment = ({report}) => report?.health?.state === "ok" ? undefined : report?.health?.state.replace("_", " ");

function headline(members, leader, alarms) {
  const silent = members.filter(each => !each.report).length;
  if (!leader) return el("h1.bad", "No leader");
  if (alarms.length) return el("h1.bad", "Alarm");
  if (silent) return el("h1.warning", `${members.length - silent} of ${members.length} members answer${members.length - silent === 1 ? "s" : ""}`);
  const ailing = members.filter(ailment);
  if (ailing.length > 1) return el("h1.warning", `${ailing.length} of ${members.length} members are unhealthy`);
  if (ailing.length) return el("h1.warning", `${nameOf(ailing[0].member)} is ${ailment(ailing[0])}`);
  return el("h1.good", "Healthy");
}

function figures({status, metrics, version, time_ms: now}, committed) {
  return [
    formatSpan(Math.max(0, now - 1000 * metrics.process_start_time_seconds)),
    status.raftTerm, Math.max(0, committed - (status.raftAppliedIndex ?? 0)),
    status.dbSize ? sizeText(status.dbSize) : "", sizeText(metrics.raftkv_free_space_bytes),
    sizeText(metrics.process_resident_memory_bytes), metrics.raftkv_watches, version];
}

function describe({header, members = [], alarms = []}, mayManage) {
  const find = id => members.find(each => each.member.ID === id);
  const leader = find(find(header.member_id)?.report.status.leader);
  const committed = leader?.report?.status.raftIndex ?? Math.max(...members.map(each => each.report?.status.raftIndex ?? 0));
  const mayChange = mayManage && Boolean(leader);
  const row = (each, i) => {
    // A line as in the plots: a coloured dot would pass for a sign of health.
    const mark = each.report ? el("span.mark.line", {ariaHidden: true}) : el("span.mark.bad", {ariaHidden: true}, "✕");
    if (each.report) mark.style.color = colorOf(i);
    const learner = each.member.is_standby ? "standby" : "learner";
    const role = each === leader ? el("b", "leader") : each.member.isLearner ? learner : "follower";
    return [
      [mark, el("span", {title: `id ${idText(each.member.ID)}`}, nameOf(each.member)),
        each.member.site && el("span.muted", ` at ${each.member.site}`),
        each.member.ID === header.member_id && el("span.muted", " (this node)")],
      ...each.report ? [[role, ailment(each) && el("span.bad", ` (${ailment(each)})`)], ...figures(each.report, committed)]
        : [el("span.bad", "no answer"), ...Array(8).fill("")],
      mayChange && members.length > 1 && memberButtons(each, leader, header.member_id)];
  };
  return [
    el(".row", headline(members, leader, alarms),
      el("span.muted.grow", `cluster ${idText(header.cluster_id)}, revision ${header.revision}`),
      mayChange && addButton()),
    !leader && el("p.problem", "Nothing can be written until a majority of the members is running and connected. ",
      el("span.bytes", "raftkvctl doctor"), " says what to do."),
    el(".members", table(["Member", "Role", "Uptime", "Term", "Entries behind", "DB size", "Disk free", "Memory", "Watches", "Version", ""],
      members.map(row))),
    members.filter(ailment).map(each => el("p.problem",
      `${nameOf(each.member)} is ${ailment(each)}: ${each.report.health.reason}. ${each.report.health.advice}`)),
    describeSites(members),
    describeBackup(members.filter(each => each.report)),
    alarms.map(alarm => el("p.problem",
      `${alarm.alarm}: ${nameOf(find(alarm.memberID)?.member ?? {ID: alarm.memberID ?? 0})} ${ALARMS[alarm.alarm]} `,
      mayManage && disarmButton(alarm))),
    members.filter(each => each.error).map(each => el("p.problem", `${nameOf(each.member)}: ${each.error}`))];
}

export function showCluster(root, signal) {
  const summary = el("section.card.stack");
  root.append(summary);
  showQuotas(root, signal);
  const plots = new Plots(root, signal);
  // Rights can't be read without a leader, and that is when this view is needed most.
  let mayManage = false;
  permissions(signal).then(limits => { mayManage = !limits; }, () => {});
  repeat(1000, signal, async round => {
    const overview = await call("raftkv/overview", {}, round).catch(error => {
      if (!round.aborted) update(summary, el("h1.bad", "Unknown"));
      throw error;
    });
    report(null);
    update(summary, describe(overview, mayManage));
    plots.add(overview.members ?? []);
  });
}

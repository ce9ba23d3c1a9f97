// Says how old the newest moment is that the continuous backup can restore.
import {el} from "./dom.js";
import {nameOf} from "./members.js";
import {formatMoment, formatSpan} from "./moment.js";

const AGE = "raftkv_backup_age_seconds";

/**
 * @typedef {{metrics: Record<string, number>, backup_place?: string, backup_error?: string,
 *   backup_troubles?: {fact: string, advice: string, is_problem?: boolean}[]}} Report
 * @typedef {{member: object, report: Report}} Member
 */

/** @param {Report} report */
const restorableMs = report => Math.round(report.metrics.raftkv_backup_restorable_timestamp_seconds * 1000);

/** @param {Report} report */
function readBack(report) {
  const seconds = report.metrics.raftkv_backup_read_back_timestamp_seconds;
  return seconds ? ` It was last read back at ${formatMoment(Math.round(seconds * 1000))}.` : " It has not been read back yet.";
}

/** @param {Report} report */
function ageLine(report) {
  const age = report.metrics[AGE] * 1000, limit = report.metrics.raftkv_backup_lag_limit_seconds * 1000;
  const time = restorableMs(report), isLate = age > limit;
  return el(isLate || !time || report.backup_error ? "p.warning" : "p.muted",
    "Backup to ", el("span.bytes", report.backup_place), ": ",
    time ? `the newest restorable moment is ${formatSpan(age)} old (${formatMoment(time)}).` : "nothing can be restored yet.",
    time > 0 && isLate && ` That is more than the limit of ${limit < 1000 ? `${limit} ms` : formatSpan(limit)}.`,
    time > 0 && readBack(report));
}

/**
 * @param {Member[]} members those that have answered
 * @returns {unknown[]} elements
 */
export function describeBackup(members) {
  const keepers = members.filter(each => AGE in each.report.metrics);
  if (!keepers.length) {
    return [el("p.muted", "There is no continuous backup. To keep one, start all members with ", el("span.whole", "--backup-to"), ".")];
  }
  const others = members.filter(each => !keepers.includes(each)).map(each => nameOf(each.member));
  // The leader writes the backup, and the others learn of its progress a little later.
  const [newest] = keepers.map(each => each.report).sort((a, b) => restorableMs(b) - restorableMs(a));
  return [
    ageLine(newest),
    others.length > 0 && el("p.warning", `Nothing is backed up while a member without --backup-to leads: ${others.join(", ")}.`),
    keepers.filter(each => each.report.backup_error)
      .map(each => el("p.problem", `${nameOf(each.member)} can't back up: ${each.report.backup_error}`)),
    keepers.flatMap(each => (each.report.backup_troubles ?? []).map(trouble =>
      el(trouble.is_problem ? "p.problem" : "p.warning", `${nameOf(each.member)}: ${trouble.fact}. ${trouble.advice}`)))];
}

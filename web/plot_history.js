// Joins what the members remember with what this page has seen, into the plots' lines and marks.

const HOUR_MS = 3_600_000;
const GAP_MS = 25_000;  // members take a sample every 10 s
const NEAR_MS = 2500;   // the page asks every second, and waits up to another for a silent member
const ROW_MS = 250;     // members that report together mostly share a row

/**
 * @typedef {{time_ms: string, metrics: Record<string, number>, requests?: any, syncs?: any}} Report
 * @typedef {{member_id: string, reports?: Report[], earlier_runs?: {reports: Report[]}[],
 *   elections?: {time_ms: string, term: string}[]}} Trend
 * @typedef {(now: Report, before?: Report) => (number | null)[]} Figures NaN breaks a line; null does not
 * @typedef {object} Point
 * @property {number} time by the member's clock
 * @property {number} start of the member's process
 * @property {number} term 0 if the member knew no leader
 * @property {boolean} leads
 * @property {(number | null)[]} values
 * @typedef {object} Line what is known of one member
 * @property {Point[]} points oldest first
 * @property {{time_ms: string, term: string}[]} elections
 * @property {number} offset by which the browser's clock is ahead of the member's
 * @property {Report} [last] its response in the last round
 * @typedef {{time: number, id?: string, term?: number, isRough?: boolean}} Mark a start, unless it has a term
 */

/** @param {Report} report */
const startOf = report => Math.round(1000 * report.metrics.process_start_time_seconds);
/** @param {Report} report */
const termOf = ({metrics}) => metrics.raftkv_raft_has_leader ? metrics.raftkv_raft_term : 0;
/** @type {(a: {time: number}, b: {time: number}) => number} */
const byTime = (a, b) => a.time - b.time;
/** @param {number} time */
const isShown = time => time > Date.now() - HOUR_MS && time < Date.now() + GAP_MS;

export class PlotHistory {
  /** @param {Figures} figures */
  constructor(figures) {
    this.figures = figures;
    /** @type {Map<string, Line>} by id, in the order of the table of members */
    this.lines = new Map();
  }

  /**
   * @param {Report} report
   * @param {Report} [before] of the same run, because counters begin at zero in each
   * @returns {Point}
   */
  pointOf(report, before) {
    return {time: Number(report.time_ms), start: startOf(report), term: termOf(report),
      leads: report.metrics.raftkv_raft_is_leader > 0, values: this.figures(report, before)};
  }

  /**
   * Adds the members' newest reports. Returns whether they may remember something that the page has missed.
   * @param {{member: {ID: string}, report?: Report}[]} members
   */
  add(members) {
    const known = this.lines;
    this.lines = new Map();
    let hasMissed = false;
    for (const {member: {ID: id}, report} of members) {
      const line = known.get(id) ?? {points: [], elections: [], offset: 0};
      this.lines.set(id, line);
      const {last} = line;
      line.last = report;
      if (report) {
        const time = Number(report.time_ms);
        if (Math.abs(Date.now() - time - line.offset) > NEAR_MS) line.offset = Date.now() - time;
        const before = last && startOf(last) === startOf(report) && time - Number(last.time_ms) < GAP_MS ? last : undefined;
        line.points = [...line.points.filter(point => point.time < time), this.pointOf(report, before)];
        if (!before || termOf(before) !== termOf(report)) hasMissed = true;
      }
      line.points = line.points.filter(({time}) => isShown(time + line.offset));
    }
    return hasMissed;
  }

  /**
   * Fills the times that this page has not seen.
   * @param {Trend[]} trends
   */
  addPast(trends) {
    for (const {member_id: id, reports: current = [], earlier_runs: earlier = [], elections = []} of trends) {
      const line = this.lines.get(id);
      if (!line?.last) continue;
      const past = [];
      for (const reports of [...earlier.map(run => run.reports), current]) {
        const {requests, syncs} = reports[reports.length - 1] ?? {};
        for (const [i, report] of reports.entries()) {
          report.requests.seconds = requests.seconds;
          report.syncs.seconds = syncs.seconds;
          past.push(this.pointOf(report, reports[i - 1]));
        }
      }
      const unseen = past.filter(({time, start}) => isShown(time + line.offset) &&
        !line.points.some(seen => seen.start === start && seen.time <= time && seen.time > time - NEAR_MS));
      line.points = [...unseen, ...line.points].sort(byTime);
      line.elections = elections;
    }
  }

  /**
   * Returns the rows for dygraphs: a time, and a value for each member.
   * @param {number} figure
   */
  rows(figure) {
    /** @type {Map<number, (number | null)[]>} */
    const rows = new Map();
    [...this.lines.values()].forEach(({points, offset}, column) => {
      /** @type {(time: number, value: number | null) => void} */
      const put = (time, value) => {
        const row = rows.get(time) ?? Array(this.lines.size).fill(null);
        row[column] = value ?? row[column];
        rows.set(time, row);
      };
      points.forEach(({time, start, values}, i) => {
        const rounded = Math.floor((time + offset) / ROW_MS) * ROW_MS;
        put(rounded, values[figure]);
        const next = points[i + 1];
        if (next && (next.start !== start || next.time - time > GAP_MS)) put(rounded + 1, NaN);
      });
    });
    if (!rows.size) rows.set(Date.now(), Array(this.lines.size).fill(null));
    return [...rows].sort(([a], [b]) => a - b).map(([time, values]) => [new Date(time), ...values]);
  }

  /**
   * Returns the present values of the members that answer.
   * @param {number} figure
   */
  latest(figure) {
    return [...this.lines.values()].filter(line => line.last)
      .map(({points}) => points[points.length - 1]?.values[figure]).filter(Number.isFinite);
  }

  /** Returns the starts and elections of the last hour, oldest first. */
  marks() {
    /** @type {Mark[]} */
    const marks = [];
    const sightings = [];
    for (const [id, {points, elections, offset}] of this.lines) {
      for (const start of new Set(points.map(point => point.start))) marks.push({time: start + offset, id});
      for (const {time_ms: time, term} of elections) marks.push({time: Number(time) + offset, id, term: Number(term)});
      for (const {time, term, leads} of points) if (term) sightings.push({time: time + offset, id, term, leads});
    }
    // Only the winner records an election. If it is down, a risen term shows it.
    let highest = sightings.sort(byTime)[0]?.term;
    for (const {time, term} of sightings) {
      if (term > highest && !marks.some(mark => mark.term === term)) {
        marks.push({time, id: sightings.find(each => each.term === term && each.leads)?.id, term, isRough: true});
      }
      highest = Math.max(highest, term);
    }
    return marks.filter(({time}) => isShown(time)).sort(byTime);
  }
}

// Plots the members' figures of the last hour, with dygraphs.
import {sizeText} from "./bytes.js";
import {el} from "./dom.js";

const HOUR_MS = 3_600_000;
const TREND_INTERVAL_MS = 10_000;  // all members take a sample at the beginning of each
const COLORS = ["#2f81d6", "#e08a1e", "#2aa876", "#c45ab3", "#d9534f", "#8a7fd6", "#8c8c3a"];

// The table of members is the legend. That of dygraphs needs inline styles, which the page forbids.
Dygraph.PLUGINS = [Dygraph.Plugins.Axes, Dygraph.Plugins.Grid];

export const colorOf = index => COLORS[index % COLORS.length];

// Returns the time in ms within which 99% of the samples between two histograms ended.
function p99(now, before) {
  const rank = 0.99 * ((now?.total ?? 0) - (before?.total ?? 0));
  if (rank <= 0) return null;
  const counts = now.counts.map((count, i) => count - (before?.counts?.[i] ?? 0));
  const i = counts.findIndex(count => count >= rank);
  if (i < 0) return 1000 * now.seconds.at(-1);
  const [from, below] = i ? [now.seconds[i - 1], counts[i - 1]] : [0, 0];
  return 1000 * (from + (now.seconds[i] - from) * (rank - below) / (counts[i] - below));
}

const rate = read => (now, before) => 1000 * (read(now) - read(before)) / (now.time_ms - before.time_ms);
const inUnit = unit => value => Number(value.toPrecision(3)).toLocaleString("en") + unit;

// Each has a title, a format, and a function of a member's last two reports.
const FIGURES = [
  ["Requests per second", inUnit(""), rate(report => report.requests?.total ?? 0)],
  ["Request latency, p99", inUnit(" ms"), (now, before) => p99(now.requests, before.requests)],
  ["Disk sync, p99", inUnit(" ms"), (now, before) => p99(now.syncs, before.syncs)],
  ["CPU", inUnit("%"), rate(report => 100 * report.metrics.process_cpu_seconds_total)],
  ["Memory", sizeText, now => now.metrics.process_resident_memory_bytes],
  ["Size on disk", sizeText, now => now.metrics.raftkv_disk_bytes],
];

export class Plots {
  #plots;
  #last = new Map();  // each member's last report, by id
  #samples = [];

  // Adds the plots to `root`, and frees them when `signal` is aborted.
  constructor(root, signal) {
    this.#plots = FIGURES.map(([title, format]) =>
      ({title, format, area: el(".plot", {ariaHidden: true}), latest: el("span.muted")}));
    root.append(el(".plots", this.#plots.map(({title, area, latest}) =>
      el("section.card.stack", el(".row", el("h2.grow", title), latest), area))));
    signal.addEventListener("abort", () => this.#plots.forEach(plot => plot.graph?.destroy()));
  }

  /**
   * Puts what the members remember before the samples that this page has taken.
   * @param {{time_ms: string, trends?: {member_id: string, reports?: any[]}[]}} answer
   */
  addPast({time_ms: now, trends = []}) {
    const past = new Map();
    for (const {member_id: id, reports = []} of trends) {
      reports.slice(1).forEach((report, i) => {
        for (const name of ["requests", "syncs"]) report[name].seconds = reports.at(-1)[name].seconds;
        const interval = Math.floor(report.time_ms / TREND_INTERVAL_MS);
        if (!past.has(interval)) past.set(interval, new Map());
        past.get(interval).set(id, FIGURES.map(([, , figure]) => figure(report, reports[i])));
      });
    }
    const own = this.#samples.filter(({values}) => values.size);
    // The browser's clock may differ from the cluster's.
    this.#samples = [...past].map(([interval, values]) => ({time: new Date(Date.now() - now + interval * TREND_INTERVAL_MS), values}))
      .filter(({time}) => time < (own[0]?.time ?? Date.now())).sort((a, b) => a.time - b.time).concat(own);
  }

  add(members) {
    const values = new Map();
    const isFirst = !this.#last.size;
    for (const {member, report} of members) {
      const before = this.#last.get(member.ID);
      this.#last.set(member.ID, report);
      // Counters begin again at zero when a member restarts.
      if (report && report.metrics.process_start_time_seconds === before?.metrics.process_start_time_seconds) {
        values.set(member.ID, FIGURES.map(([, , figure]) => figure(report, before)));
      }
    }
    // The first reports give no rates yet, which is no gap in the plot.
    if (!isFirst || !this.#samples.length) this.#samples.push({time: new Date(), values});
    while (this.#samples.length > 1 && Date.now() - this.#samples[0].time > HOUR_MS) this.#samples.shift();
    this.#plots.forEach((plot, i) => this.#draw(plot, i, members.map(each => each.member.ID)));
  }

  #draw(plot, figure, ids) {
    const rows = this.#samples.map(({time, values}) => [time, ...ids.map(id => values.get(id)?.[figure] ?? null)]);
    const latest = rows.at(-1).slice(1).filter(Number.isFinite);
    plot.latest.textContent = latest.length ? `highest now: ${plot.format(Math.max(...latest))}` : "";
    const now = Date.now();
    const options = {labels: ["time", ...ids], dateWindow: [Math.min(rows[0][0], now - 30_000), now]};
    if (plot.graph) return plot.graph.updateOptions({...options, file: rows});
    plot.graph = new Dygraph(plot.area, rows, {
      ...options, colors: COLORS, strokeWidth: 2, includeZero: true, interactionModel: {},
      highlightCircleSize: 0, gridLineColor: "#8896a4", axisLineColor: "#8896a4",
      axes: {x: {drawGrid: false, pixelsPerLabel: 80}, y: {axisLabelFormatter: plot.format, axisLabelWidth: 52}},
    });
  }
}

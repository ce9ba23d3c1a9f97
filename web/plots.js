// Plots the members' figures of the last hour, with dygraphs.
import {sizeText} from "./bytes.js";
import {el, update} from "./dom.js";
import {nameOf} from "./members.js";
import {PlotHistory} from "./plot_history.js";
import {askRecent, secondText} from "./recent.js";

const ASK_PAUSE_MS = 3000;
const ASKS_MAX = 5;  // in a row, because a member that is down does not tell its past
const MARKS_LISTED_MAX = 12;
const GREY = "#8896a4";
const COLORS = ["#2f81d6", "#e08a1e", "#2aa876", "#c45ab3", "#d9534f", "#8a7fd6", "#8c8c3a"];

// The table of members is the legend. That of dygraphs needs inline styles, which the page forbids.
Dygraph.PLUGINS = [Dygraph.Plugins.Axes, Dygraph.Plugins.Grid];

export const colorOf = index => COLORS[index % COLORS.length];

// Returns the time in ms within which 99% of the samples between two histograms ended.
function p99(now, before) {
  if (!before) return null;
  const rank = 0.99 * ((now?.total ?? 0) - (before?.total ?? 0));
  if (rank <= 0) return NaN;
  const counts = now.counts.map((count, i) => count - (before?.counts?.[i] ?? 0));
  const i = counts.findIndex(count => count >= rank);
  if (i < 0) return 1000 * now.seconds.at(-1);
  const [from, below] = i ? [now.seconds[i - 1], counts[i - 1]] : [0, 0];
  return 1000 * (from + (now.seconds[i] - from) * (rank - below) / (counts[i] - below));
}

const rate = read => (now, before) =>
  now.time_ms - before?.time_ms > 0 ? 1000 * (read(now) - read(before)) / (now.time_ms - before.time_ms) : null;
const inUnit = unit => value => Number(value.toPrecision(3)).toLocaleString("en") + unit;

// Each has a title, a format, and a function of a member's last two reports. A run's first report has none before it.
const FIGURES = [
  ["Requests per second", inUnit(""), rate(report => report.requests?.total ?? 0)],
  ["Request latency, p99", inUnit(" ms"), (now, before) => p99(now.requests, before?.requests)],
  ["Disk sync, p99", inUnit(" ms"), (now, before) => p99(now.syncs, before?.syncs)],
  ["CPU", inUnit("%"), rate(report => 100 * report.metrics.process_cpu_seconds_total)],
  ["Memory", sizeText, now => now.metrics.process_resident_memory_bytes],
  ["Size on disk", sizeText, now => now.metrics.raftkv_disk_bytes],
];

/** @typedef {import("./plot_history.js").Mark & {name: string, color: string}} NamedMark */

/**
 * Draws a start with a triangle at the bottom, and an election with one at the top. The two often
 * share a pixel.
 * @param {CanvasRenderingContext2D} canvas
 * @param {{y: number, h: number}} area
 * @param {number} x
 * @param {NamedMark} mark
 */
function drawMark(canvas, {y, h}, x, {term, color}) {
  canvas.save();
  canvas.strokeStyle = canvas.fillStyle = color;
  canvas.lineWidth = 1;
  canvas.setLineDash(term ? [5, 3] : [1, 2]);
  canvas.stroke(new Path2D(`M ${Math.round(x) + 0.5} ${y} v ${h}`));
  canvas.fill(new Path2D(term ? `M ${x - 4.5} ${y} h 10 l -5 9 z` : `M ${x - 4.5} ${y + h} h 10 l -5 -9 z`));
  canvas.restore();
}

/** @param {NamedMark} mark */
function describeMark({time, term, isRough, name, color}) {
  const sign = el("span.mark", {ariaHidden: true}, term ? "▼" : "▲");
  sign.style.color = color;
  return el("span", sign, isRough && "by ", `${secondText(time).slice(11)} ${name} `, term ? `was elected in term ${term}` : "started");
}

export class Plots {
  #plots;
  #signal;
  #history = new PlotHistory((now, before) => FIGURES.map(([, , figure]) => figure(now, before)));
  #members = [];
  #marks = [];
  #legend = el(".marks.row.muted");
  #asksLeft = 0;
  #nextAsk = 0;

  // Adds the plots to `root`, and frees them when `signal` is aborted.
  constructor(root, signal) {
    this.#signal = signal;
    this.#plots = FIGURES.map(([title, format]) =>
      ({title, format, area: el(".plot", {ariaHidden: true}), latest: el("span.muted")}));
    root.append(el(".plots", this.#plots.map(({title, area, latest}) =>
      el("section.card.stack", el(".row", el("h2.grow", title), latest), area))), this.#legend);
    signal.addEventListener("abort", () => this.#plots.forEach(plot => plot.graph?.destroy()));
  }

  /** @param {any[]} members as in the overview */
  add(members) {
    this.#members = members.map(each => each.member);
    if (this.#history.add(members)) this.#asksLeft = ASKS_MAX;
    if (this.#asksLeft && performance.now() >= this.#nextAsk) this.#askForPast(members.filter(each => each.report).length);
    this.#drawAll();
  }

  /** @param {number} answering how many members should respond */
  async #askForPast(answering) {
    const retries = this.#asksLeft - 1;
    this.#asksLeft = 0;
    this.#nextAsk = Infinity;
    // If this fails, the plots begin now, and the overview says what is wrong.
    const {trends = []} = await askRecent("TRENDS", this.#signal).catch(() => ({}));
    if (this.#signal.aborted) return;
    this.#nextAsk = performance.now() + ASK_PAUSE_MS;
    if (trends.length < answering) this.#asksLeft ||= retries;
    this.#history.addPast(trends);
    this.#drawAll();
  }

  #drawAll() {
    this.#marks = this.#history.marks().map(mark => {
      const index = this.#members.findIndex(member => member.ID === mark.id);
      return {...mark, name: index < 0 ? "a leader" : nameOf(this.#members[index]), color: index < 0 ? GREY : colorOf(index)};
    });
    const unlisted = this.#marks.length - MARKS_LISTED_MAX;
    update(this.#legend, unlisted > 0 && el("a", {href: "#events"}, `${unlisted} earlier`),
      this.#marks.slice(-MARKS_LISTED_MAX).map(describeMark));
    this.#plots.forEach((plot, i) => this.#draw(plot, i, this.#members.map(member => member.ID)));
  }

  #draw(plot, figure, ids) {
    const rows = this.#history.rows(figure);
    const latest = this.#history.latest(figure);
    plot.latest.textContent = latest.length ? `highest now: ${plot.format(Math.max(...latest))}` : "";
    const now = Date.now();
    const from = Math.min(rows[0][0], this.#marks[0]?.time ?? now, now - 30_000);
    const margin = (now - from) / 50;  // so that the first mark is whole
    const options = {labels: ["time", ...ids], dateWindow: [from - margin, now]};
    if (plot.graph) return plot.graph.updateOptions({...options, file: rows});
    plot.graph = new Dygraph(plot.area, rows, {
      ...options, colors: COLORS, strokeWidth: 2, includeZero: true, interactionModel: {},
      highlightCircleSize: 0, gridLineColor: GREY, axisLineColor: GREY, connectSeparatedPoints: true,
      underlayCallback: (canvas, area, graph) => this.#marks.forEach(mark => drawMark(canvas, area, graph.toDomXCoord(mark.time), mark)),
      axes: {x: {drawGrid: false, pixelsPerLabel: 80}, y: {axisLabelFormatter: plot.format, axisLabelWidth: 52}},
    });
  }
}

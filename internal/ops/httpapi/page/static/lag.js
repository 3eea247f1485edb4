// Lag in records and in seconds, and its plots over the last minutes.

/** @import { Child } from "./dom.js" */
/** @import { Group, Lag, LagPoint } from "./types.js" */
import { h } from "./dom.js";
import { duration, moment, number } from "./format.js";
import { badge, card, empty, name } from "./widgets.js";

/** The unprocessed records, with a tilde if they are estimated. @param {Lag} lag */
export const lagRecords = ({ lag_records, lag_estimated }) => `${lag_estimated && lag_records !== undefined ? "~" : ""}${number(lag_records)}`;

/** The age of the oldest unprocessed record, if there is one. @param {Lag} lag */
export const lagAge = ({ lag_records, lag_seconds }) => Boolean(lag_records) && lag_seconds !== undefined && `${age(lag_seconds)} behind`;

/** @param {number} seconds */
const age = (seconds) => (seconds > 0 && seconds < 1 ? "<1 s" : duration(1000 * seconds));

/** Both figures, for a cell of a table. @param {Lag} lag @param {Child} [beside] follows the records @returns {Child[]} */
export function lagCell(lag, beside) {
  const title = lag.lag_error ?? (lag.lag_estimated ? "estimated from a sample" : undefined);
  const parked = lag.parked_records !== undefined && h("p", {}, badge("warn", `${number(lag.parked_records)} parked`));
  return [h("span", { title }, lagRecords(lag)), beside, lagAge(lag) && h("p.muted", {}, lagAge(lag)), parked];
}

/** @param {Lag} lag @returns {[string, Child, Child]} */
export function lagTile(lag) {
  if (lag.lag_records === undefined) return ["Lag", "unknown", lag.lag_error ? name(lag.lag_error) : "not measured"];
  return ["Lag", lagRecords(lag), [lag.lag_records === 1 ? "record" : "records", lag.lag_estimated && "estimated", lagAge(lag)].filter(Boolean).join(", ")];
}

const minSpanMs = 60_000;
const maxGapMs = 20_000; // the daemon measures every 5 s; a longer pause is not bridged

/** The plots end with the present lag, so that they agree with its tile. @param {Group} group @param {number} now in Unix milliseconds */
export function lagCard({ lag_history = [], lag_records, lag_seconds }, now) {
  const title = "Lag over time";
  if (!lag_history.some((point) => point.records !== undefined)) return card(title, false, empty("No measurements yet. They begin anew with each leader."));
  const last = Math.max(now, Date.parse(lag_history[lag_history.length - 1].time));
  const history = [...lag_history, { time: new Date(last).toISOString(), records: lag_records, seconds: lag_seconds }];
  const first = Math.min(Date.parse(history[0].time), last - minSpanMs);

  /** @param {string} label @param {(point: LagPoint) => number | undefined} valueOf @param {(value: number) => string} format */
  function plot(label, valueOf, format) {
    const points = history.map((point) => ({ time: Date.parse(point.time), value: valueOf(point) }));
    const peak = Math.max(0, ...points.map(({ value = 0 }) => value));
    /** @type {[x: number, y: number][][]} */
    const lines = [];
    points.forEach(({ time, value }, i) => {
      if (value === undefined) return;
      if (points[i - 1]?.value === undefined || time - points[i - 1].time > maxGapMs) lines.push([]);
      lines.at(-1)?.push([(100 * (time - first)) / (last - first), 100 - (100 * value) / (peak || 1)]);
    });
    const latest = points[points.length - 1].value;
    return h("figure.trend", {},
      h("figcaption", {}, h("strong", {}, label), h("span.muted", {}, `peak ${format(peak)}`)),
      h("div.canvas", { role: "img", "aria-label": `${label} since ${moment(first)}: peak ${format(peak)}, last ${latest === undefined ? "unknown" : format(latest)}` },
        h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
          h("path.area", { d: lines.map((line) => `M${line[0][0]},100 ${line.join(" ")}V100Z`).join("") }),
          h("path.line", { d: lines.map((line) => `M${line.join(" ")}h0`).join("") }))),
      h("p.axis.muted", {}, h("span", {}, moment(first)), h("span", {}, moment(last))));
  }

  return card(title, false, h("div.trends.body", {},
    plot("Records", ({ records }) => (records === undefined ? undefined : Number(records)), number),
    plot("Age of the oldest", ({ seconds }) => seconds, age)));
}

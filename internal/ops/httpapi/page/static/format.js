/** @import { Int64 } from "./types.js" */

const digits = new Intl.NumberFormat("en");

/** Formats a count or an offset. The API omits unknown values or makes them negative. @param {Int64 | undefined} n */
export const number = (n) => (n === undefined || n < 0 ? "–" : digits.format(n));

/** @param {number} n @param {string} noun */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {number} n */
export const slot = (n) => n.toString(16).padStart(8, "0");

/** @param {{ lo: number, hi: number }} range */
export const slots = ({ lo, hi }) => (lo === hi ? slot(lo) : `${slot(lo)}–${slot(hi)}`);

export const allSlots = 2 ** 32;

const percent = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

/** The part of a partition's keys that a range of slots holds, for readers who know no slots. @param {{ lo: number, hi: number }} range */
export const share = ({ lo, hi }) => (lo === hi ? "one key" : `${percent.format((100 * (hi - lo + 1)) / allSlots)} % of the keys`);

/** @param {{ topic: string, partition: number }} p */
export const partitionName = (p) => `${p.topic}-${p.partition}`;

/** Shows the UTC timestamps in a range's reason in the reader's time zone. @param {string} text */
export function reason(text) {
  return text.replace(/(?<= (?:since|at) )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ/g, (stamp) => moment(Date.parse(stamp)));
}

/** A local time, with the date unless it is today. @param {number} unixMs */
export function moment(unixMs) {
  const date = new Date(unixMs);
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}

/** @param {number} ms */
export function duration(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 120) return `${s} s`;
  if (s < 2 * 3600) return `${Math.floor(s / 60)} min`;
  return s < 2 * 86400 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86400)} days`;
}

/** Writes [0, 1, 2, 5] as "0–2, 5". @param {number[]} numbers */
export function runs(numbers) {
  /** @type {[number, number][]} */
  const spans = [];
  for (const n of numbers.toSorted((a, b) => a - b)) {
    const last = spans.at(-1);
    if (last && n <= last[1] + 1) last[1] = n;
    else spans.push([n, n]);
  }
  return spans.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ");
}

// Draws a partition: slots from left to right, offsets from bottom to top. Each range is filled up to its frontier, and the rest is lag.

/** @import { Int64, KeyRange, Partition, Stall } from "./types.js" */
import { colorOf } from "./colors.js";
import { h } from "./dom.js";
import { allSlots, count, number, partitionName, share } from "./format.js";
import { hasStall, stepsIn } from "./frontier.js";
import { lagAge, lagRecords } from "./lag.js";
import { ownerClient, ownerName } from "./owners.js";
import { name } from "./widgets.js";

const minSpan = 100; // offsets; a lag of one record must not fill the chart
const floorY = 85; // percent from the top; even the slowest range keeps some of its color

/** @param {Partition} partition @param {Stall[]} stalls @param {number} [marked] the slot of a key that was searched for */
export function chart(partition, stalls, marked) {
  const top = Math.max(Number(partition.log_end ?? -1), Number(partition.high));
  const span = Math.max(top - Number(partition.low_watermark), Math.min(minSpan, top), 1);
  /** @param {Int64} offset */
  const y = (offset) => (floorY * (top - Number(offset))) / span;

  /** @param {KeyRange} range */
  function column(range) {
    const width = range.hi - range.lo + 1;
    /** @param {number} slot */
    const x = (slot) => (100 * (slot - range.lo)) / width;
    const steps = stepsIn(partition, range);
    const line = steps.map((step) => `${x(step.lo)},${y(step.offset)} ${x(step.hi + 1)},${y(step.offset)}`).join(" ");
    const held = steps.filter((step) => hasStall(stalls, step));
    const lag = `lag ${lagRecords(range)}`;
    const title = [
      range.lane && `lane ${range.lane}`, ownerName(range), `${share(range)}, ${range.state}`, `committed ${number(range.offset)}, ${lag}`, lagAge(range), range.reason,
    ].filter(Boolean).join("\n");
    return h(`div.range.${range.reason ? "waiting" : ""}`, { title, style: `${colorOf(range)}; flex-grow: ${(1e6 * width) / allSlots}` },
      h("div.plot", {},
        line && h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
          h("path.area", { d: `M0,100 ${line} 100,100Z` }),
          h("path.line", { d: `M${line}` }),
          held.map((step) => h("path.held", { d: `M${x(step.lo)},0V${y(step.offset)}H${x(step.hi + 1)}V0` }))),
        marked !== undefined && range.lo <= marked && marked <= range.hi && h("span.marker", { style: `left: ${x(marked + 0.5)}%` }, h("span", {}, "key"))),
      h("div.owner", {}, columnName(range), h("span", {}, range.target ? ["→ ", name(range.target)] : lag)));
  }

  const label = `${partitionName(partition)} in ${count(partition.ranges.length, "part")}, listed in the table that follows`;
  return h("div.chart", { role: "img", "aria-label": label },
    h("div.scale", {}, h("span", {}, number(top)), h("span", { style: `top: ${floorY}%` }, number(top - span))),
    h("div.ranges", { style: `--ranges: ${partition.ranges.length}` }, partition.ranges.map(column)));
}

/** A narrow lane has room only for its number. @param {KeyRange} range */
function columnName(range) {
  const client = !range.worker && ownerClient(range);
  if (!range.lane) return h("strong", {}, name(client || ownerName(range)));
  return h("strong", {}, h("span.roomy", {}, "lane "), String(range.lane), client && h("span.roomy", {}, " · ", name(client)));
}

export function legend() {
  const entries = [["processed", "processed"], ["lag", "lag"], ["waiting", "waiting"], ["held", "stuck"]];
  return h("p.legend.muted", {}, h("span", {}, "Keys →"), h("span", {}, "Offsets ↑"), entries.map(([style, text]) => h("span", {}, h(`i.${style}`), text)));
}

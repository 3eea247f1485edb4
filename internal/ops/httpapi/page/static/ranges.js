// The partitions of a range group: who owns which keys, how far they are, and what holds them back.

/** @import { Key, KeyRange, Partition, RangeGroup } from "./types.js" */
import { chart, legend } from "./chart.js";
import { ownerChip } from "./colors.js";
import { h } from "./dom.js";
import { count, duration, number, ownerName, partitionName, reason, slots } from "./format.js";
import { stepsIn, stuckTimes } from "./frontier.js";
import { lagCell, lagRecords } from "./lag.js";
import { badge, card, facts, filterField, name, notice, paged, table } from "./widgets.js";

const partitionsPerPage = 6;
const maxNamed = 3;

/** @param {string} title @param {RangeGroup} group @param {RangeGroup | undefined} previous @param {number} now @param {Key | undefined} key */
export function rangesCard(title, group, previous, now, key) {
  const stuck = stuckTimes(group, previous, now);
  const rows = group.partitions.map((partition, i) => {
    const id = partitionName(partition);
    const stuckMs = stuck[i];
    const marked = key && partitionName(key) === id ? key.slot : undefined;
    return { id, partition, stuckMs, marked, rank: marked !== undefined ? 0 : stuckMs ? 1 : 2 };
  });
  rows.sort((a, b) => a.rank - b.rank); // what the reader looks for is on the first page
  return card(title, [legend(), filterField("partitions")],
    paged("partitions", rows, (row) => row.id, (page) => page.map(partitionBlock), partitionsPerPage));
}

/** @param {{ id: string, partition: Partition, stuckMs: number, marked?: number }} row */
function partitionBlock({ id, partition, stuckMs, marked }) {
  return h("article.partition", { "data-key": id, "aria-label": id },
    h("header", {},
      h("h3", {}, name(id)),
      facts({ "Low watermark": number(partition.low_watermark), "Log end": number(partition.log_end), Lag: lagRecords(partition) })),
    chart(partition, stuckMs > 0, marked),
    stuckMs > 0 && stuckNotice(partition, stuckMs),
    waitingNotices(partition),
    h("details", {},
      h("summary", {}, count(partition.ranges.length, partition.ranges.every((range) => range.lane) ? "lane" : "range")),
      paged(`ranges of ${id}`, partition.ranges, ownerName, (page) => rangeTable(partition, page, stuckMs > 0))));
}

/** @param {Partition} partition @param {number} ms */
function stuckNotice(partition, ms) {
  const low = partition.low_watermark;
  const ranges = partition.ranges.filter((range) => range.offset === low);
  const steps = ranges.flatMap((range) => stepsIn(partition, range)).filter((step) => step.offset === low);
  const oneSlot = steps.length === 1 && steps[0].lo === steps[0].hi;
  return notice("bad", `Stuck for ${duration(ms)}.`, [
    `${oneSlot ? "Slot" : "Slots"} ${few(steps.map(slots))}, owned by `, name(few(ranges.map(ownerName))),
    `, ${oneSlot ? "is" : "are"} still at offset ${number(low)}.`,
    oneSlot && !ranges[0].reason && " The handler of that record probably hangs or keeps failing.",
  ]);
}

/** @param {Partition} partition */
function waitingNotices(partition) {
  const byReason = [...Map.groupBy(partition.ranges.filter((range) => range.reason), (range) => reason(range.reason ?? ""))];
  return [
    ...byReason.slice(0, maxNamed).map(([why, ranges]) => notice("warn", "Waiting.", name(`Owned by ${few(ranges.map(ownerName))}: ${why}.`))),
    byReason.length > maxNamed && h("p.muted", {}, `The table has ${count(byReason.length - maxNamed, "more reason")}.`),
  ];
}

/** @param {string[]} items */
function few(items) {
  const unique = [...new Set(items)];
  return unique.slice(0, maxNamed).join(", ") + (unique.length > maxNamed ? ` and ${unique.length - maxNamed} more` : "");
}

/** @param {Partition} partition @param {KeyRange[]} ranges @param {boolean} stuck */
function rangeTable(partition, ranges, stuck) {
  return table(ranges, (range) => String(range.lo), [
    ["Slots", (range) => [h("code", {}, slots(range)), range.lane !== undefined && h("p.muted", {}, `lane ${range.lane}`)], "wide"],
    ["Owner", (range) => [ownerChip(range), range.target && h("p.muted", {}, "next: ", name(range.target))]],
    ["Lease", (range) => String(range.lease ?? "–"), "num"],
    ["Frontier", (range) => number(range.offset), "num"],
    ["Lag", (range) => lagCell(range), "num"],
    ["State", (range) => [
      badge(range.reason ? "warn" : "good", range.state), " ", stuck && range.offset === partition.low_watermark && badge("bad", "stuck"),
      range.reason && h("p.muted", {}, name(reason(range.reason))),
    ], "wide"],
  ]);
}

// The partitions of a range group: who owns which keys, how far they are, and what holds them back.

/** @import { Key, KeyRange, Partition, RangeGroup, Stall } from "./types.js" */
import { chart, legend } from "./chart.js";
import { ownerChip } from "./colors.js";
import { h } from "./dom.js";
import { count, duration, number, partitionName, reason, slots } from "./format.js";
import { hasStall } from "./frontier.js";
import { lagCell, lagRecords } from "./lag.js";
import { ownerName } from "./owners.js";
import { badge, card, facts, filterField, name, notice, paged, table } from "./widgets.js";

const partitionsPerPage = 6;
const maxNamed = 3;

/** @param {string} title @param {RangeGroup} group @param {Stall[]} stuck the longest first @param {Key | undefined} key */
export function rangesCard(title, group, stuck, key) {
  const rows = group.partitions.map((partition) => {
    const id = partitionName(partition);
    const stalls = stuck.filter((stall) => partitionName(stall) === id);
    const marked = key && partitionName(key) === id ? key.slot : undefined;
    return { id, partition, stalls, marked, rank: marked !== undefined ? 0 : stalls.length > 0 ? 1 : 2 };
  });
  rows.sort((a, b) => a.rank - b.rank); // what the reader looks for is on the first page
  return card(title, [legend(), filterField("partitions")],
    paged("partitions", rows, (row) => row.id, (page) => page.map(partitionBlock), partitionsPerPage));
}

/** @param {{ id: string, partition: Partition, stalls: Stall[], marked?: number }} row */
function partitionBlock({ id, partition, stalls, marked }) {
  return h("article.partition", { "data-key": id, "aria-label": id },
    h("header", {},
      h("h3", {}, name(id)),
      facts({ "Low watermark": number(partition.low_watermark), "Log end": number(partition.log_end), Lag: lagRecords(partition) })),
    chart(partition, stalls, marked),
    stalls.length > 0 && stuckNotice(partition, stalls[0]),
    waitingNotices(partition),
    h("details", {},
      h("summary", {}, count(partition.ranges.length, partition.ranges.every((range) => range.lane) ? "lane" : "range")),
      paged(`ranges of ${id}`, partition.ranges, ownerName, (page) => rangeTable(page, stalls))));
}

/** @param {Partition} partition @param {Stall} stall */
function stuckNotice(partition, stall) {
  const ranges = partition.ranges.filter((range) => hasStall([stall], range));
  const oneSlot = stall.lo === stall.hi;
  return notice("bad", `Stuck for ${duration(1000 * stall.seconds)}.`, [
    `${oneSlot ? "Slot" : "Slots"} ${slots(stall)}, owned by `, name(few(ranges.map(ownerName))),
    `, ${oneSlot ? "is" : "are"} still at offset ${number(stall.offset)}.`,
    oneSlot && !ranges[0]?.reason && " The handler of that record probably hangs or keeps failing.",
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

/** @param {KeyRange[]} ranges @param {Stall[]} stalls */
function rangeTable(ranges, stalls) {
  return table(ranges, (range) => String(range.lo), [
    ["Slots", (range) => [h("code", {}, slots(range)), range.lane !== undefined && h("p.muted", {}, `lane ${range.lane}`)], "wide"],
    ["Owner", (range) => [ownerChip(range), range.target && h("p.muted", {}, "next: ", name(range.target))]],
    ["Lease", (range) => String(range.lease ?? "–"), "num"],
    ["Frontier", (range) => number(range.offset), "num"],
    ["Lag", (range) => lagCell(range), "num"],
    ["State", (range) => [
      badge(range.reason ? "warn" : "good", range.state), " ", hasStall(stalls, range) && badge("bad", "stuck"),
      range.reason && h("p.muted", {}, name(reason(range.reason))),
    ], "wide"],
  ]);
}

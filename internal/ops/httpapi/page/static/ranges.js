// The partitions of a range group: who owns which keys, how far they are, and what holds them back.

/** @import { Column } from "./widgets.js" */
/** @import { Key, KeyRange, Partition, RangeGroup, Stall } from "./types.js" */
import { chart, legend } from "./chart.js";
import { ownerChip } from "./colors.js";
import { h } from "./dom.js";
import { count, duration, number, partitionName, reason, share, slots } from "./format.js";
import { hasStall } from "./frontier.js";
import { lagCell, lagRecords } from "./lag.js";
import { ownerName } from "./owners.js";
import { badge, card, facts, filterField, name, notice, paged, table } from "./widgets.js";

const partitionsPerPage = 6;
const maxNamed = 3;

/** @param {RangeGroup} group @param {boolean} workers whether it has any @param {Stall[]} stuck the longest first @param {Key | undefined} key */
export function rangesCard(group, workers, stuck, key) {
  const rows = group.partitions.map((partition) => {
    const id = partitionName(partition);
    const stalls = stuck.filter((stall) => partitionName(stall) === id);
    const marked = key && partitionName(key) === id ? key.slot : undefined;
    return { id, partition, stalls, marked, workers, rank: marked !== undefined ? 0 : stalls.length > 0 ? 1 : 2 };
  });
  rows.sort((a, b) => a.rank - b.rank); // what the reader looks for is on the first page
  return card(workers ? "Key ranges" : "Lanes", [legend(), filterField("partitions")],
    paged("partitions", rows, (row) => row.id, (page) => page.map(partitionBlock), partitionsPerPage));
}

/** @param {{ id: string, partition: Partition, stalls: Stall[], marked?: number, workers: boolean }} row */
function partitionBlock({ id, partition, stalls, marked, workers }) {
  return h("article.partition", { "data-key": id, "aria-label": id },
    h("header", {},
      h("h3", {}, name(id)),
      facts({ Committed: number(partition.low_watermark), "Log end": number(partition.log_end), Lag: lagRecords(partition) })),
    chart(partition, stalls, marked),
    stalls.length > 0 && stuckNotice(partition, stalls[0], workers),
    waitingNotices(partition),
    h("details", {},
      h("summary", {}, workers ? count(partition.ranges.length, "range") : lanesSummary(partition)),
      paged(`ranges of ${id}`, partition.ranges, ownerName, (page) => rangeTable(page, stalls, workers))));
}

/** @param {Partition} partition */
function lanesSummary({ ranges }) {
  return ranges.length === 1 && !ranges[0].lane ? "not split" : count(ranges.length, "lane");
}

/** @param {Partition} partition @param {Stall} stall @param {boolean} workers */
function stuckNotice(partition, stall, workers) {
  const ranges = partition.ranges.filter((range) => hasStall([stall], range));
  const oneSlot = stall.lo === stall.hi;
  const lanes = ranges.flatMap((range) => (range.lane ? [String(range.lane)] : []));
  const several = workers ? !oneSlot : lanes.length > 1;
  const subject = workers ? `${several ? "Slots" : "Slot"} ${slots(stall)}`
    : lanes.length > 0 ? `${several ? "Lanes" : "Lane"} ${few(lanes)}` : "The partition";
  return notice("bad", `Stuck for ${duration(1000 * stall.seconds)}.`, [
    `${subject}, owned by `, name(few(ranges.map(ownerName))),
    `, ${several ? "are" : "is"} still at offset ${number(stall.offset)}.`,
    oneSlot && !ranges[0]?.reason && " The handler of that record probably hangs or keeps failing.",
  ]);
}

/** @param {Partition} partition */
function waitingNotices(partition) {
  /** @param {KeyRange[]} ranges */
  const owners = (ranges) => (ranges.some((range) => range.member_id) ? `Owned by ${few(ranges.map(ownerName))}` : "No consumer reads the striped part");
  const byReason = [...Map.groupBy(partition.ranges.filter((range) => range.reason), (range) => reason(range.reason ?? ""))];
  return [
    ...byReason.slice(0, maxNamed).map(([why, ranges]) => notice("warn", "Waiting.", name(`${owners(ranges)}: ${why}.`))),
    byReason.length > maxNamed && h("p.muted", {}, `The table has ${count(byReason.length - maxNamed, "more reason")}.`),
  ];
}

/** @param {string[]} items */
function few(items) {
  const unique = [...new Set(items)];
  return unique.slice(0, maxNamed).join(", ") + (unique.length > maxNamed ? ` and ${unique.length - maxNamed} more` : "");
}

/** @param {KeyRange[]} ranges @param {Stall[]} stalls @param {boolean} workers */
function rangeTable(ranges, stalls, workers) {
  /** @type {Column<KeyRange>} */
  const owner = ["Owner", (range) => [ownerChip(range), range.target && h("p.muted", {}, "next: ", name(range.target))], "wide"];
  /** @type {Column<KeyRange>[]} */
  const first = workers ? [
    ["Slots", (range) => [h("code", {}, slots(range)), range.lane !== undefined && h("p.muted", {}, `lane ${range.lane}`)], "wide"],
    owner,
    ["Lease", (range) => String(range.lease ?? "–"), "num"],
  ] : [["Lane", (range) => [range.lane ? `lane ${range.lane}` : "no number", h("p.muted", {}, share(range))], "wide"], owner];
  return table(ranges, (range) => String(range.lo), [
    ...first,
    [workers ? "Frontier" : "Committed", (range) => number(range.offset), "num"],
    ["Lag", (range) => lagCell(range), "num"],
    ["State", (range) => [
      badge(range.reason ? "warn" : "good", range.state), " ", hasStall(stalls, range) && badge("bad", "stuck"),
      range.reason && h("p.muted", {}, name(reason(range.reason))),
    ], "wide"],
  ]);
}

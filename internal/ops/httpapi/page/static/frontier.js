// What the page derives from a partition's frontier. Nothing here touches the document.

/** @import { Partition, RangeGroup } from "./types.js" */
import { partitionName } from "./format.js";

/** Three times the default commit interval of plain consumers. */
const stuckAfterMs = 15_000;

/** The steps of the frontier, cut to a range of slots. @param {Partition} partition @param {{ lo: number, hi: number }} range */
export function stepsIn({ frontier }, { lo, hi }) {
  const steps = [];
  for (let i = 0; i < frontier.length && frontier[i].lo <= hi; i++) {
    const last = (frontier[i + 1]?.lo ?? Infinity) - 1;
    if (last >= lo) steps.push({ lo: Math.max(lo, frontier[i].lo), hi: Math.min(hi, last), offset: frontier[i].offset });
  }
  return steps;
}

/**
 * For how many milliseconds the low watermark has stood still although records wait; 0 if the partition is not stuck. The lag has to show in two
 * responses, or the first record after a quiet hour would count.
 * @param {Partition} partition @param {Partition | undefined} before @param {number} now
 */
function stuckFor(partition, before, now) {
  if (!partition.lag || !before?.lag || !partition.low_since) return 0;
  const ms = now - Date.parse(partition.low_since);
  return ms >= stuckAfterMs ? ms : 0;
}

/** Returns stuckFor of each partition of a group. @param {RangeGroup} group @param {RangeGroup | undefined} previous @param {number} now */
export function stuckTimes(group, previous, now) {
  const before = new Map(previous?.partitions.map((partition) => [partitionName(partition), partition]));
  return group.partitions.map((partition) => stuckFor(partition, before.get(partitionName(partition)), now));
}

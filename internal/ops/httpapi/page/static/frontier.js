// What the page derives from a partition's frontier. Nothing here touches the document.

/** @import { Group, Partition, Stall } from "./types.js" */

/** The steps of the frontier, cut to a range of slots. @param {Partition} partition @param {{ lo: number, hi: number }} range */
export function stepsIn({ frontier }, { lo, hi }) {
  const steps = [];
  for (let i = 0; i < frontier.length && frontier[i].lo <= hi; i++) {
    const last = (frontier[i + 1]?.lo ?? Infinity) - 1;
    if (last >= lo) steps.push({ lo: Math.max(lo, frontier[i].lo), hi: Math.min(hi, last), offset: frontier[i].offset });
  }
  return steps;
}

/** The daemon's stalls of a group, without those that may have a harmless cause. @param {Group} group */
export function stuckKeys({ stalls = [] }) {
  return stalls.filter((stall) => !stall.uncommitted && !stall.unread && !stall.last_record);
}

/** @param {Stall[]} stalls @param {{ lo: number, hi: number }} range */
export function hasStall(stalls, { lo, hi }) {
  return stalls.some((stall) => stall.lo <= hi && lo <= stall.hi);
}

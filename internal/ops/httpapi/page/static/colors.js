// A worker keeps its color while it is in the group, so that a range that changes color has changed its owner.

/** @import { Owner } from "./types.js" */
import { h } from "./dom.js";
import { ownerName } from "./owners.js";
import { name } from "./widgets.js";

const hues = [258, 172, 75, 305, 215, 128, 345, 100, 282, 150]; // of OKLCH; red is kept for what is stuck

/** @type {Map<string, number>} */
let assigned = new Map();

/** Gives each new worker the least used color, and frees the colors of those that left. @param {Owner[]} workers */
export function assignColors(workers) {
  const names = new Set(workers.map(ownerName).sort());
  assigned = new Map([...assigned].filter(([worker]) => names.has(worker)));
  const uses = hues.map(() => 0);
  for (const color of assigned.values()) uses[color]++;
  for (const worker of names) {
    if (assigned.has(worker)) continue;
    const color = uses.indexOf(Math.min(...uses));
    uses[color]++;
    assigned.set(worker, color);
  }
}

/** Returns the CSS declarations of an owner's color; gray if it is no worker. @param {Owner} owner */
export function colorOf(owner) {
  const color = assigned.get(ownerName(owner));
  return color === undefined ? "--hue: 0; --chroma: 0" : `--hue: ${hues[color]}; --chroma: 0.12`;
}

/** @param {Owner} owner */
export const ownerChip = (owner) => h("span.chip", { style: colorOf(owner) }, name(ownerName(owner)));

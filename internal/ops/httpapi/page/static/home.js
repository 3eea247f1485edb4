// The home of a group: Kafka or the daemon.

/** @import { Home } from "./types.js" */
import { h } from "./dom.js";
import { badge, name, notice } from "./widgets.js";

/** The phases that need an operator. */
const troubles = ["waiting", "both-sides", "mirror-stopped"];

/** The phase of a healthy group on the daemon, which a sentence explains in place of a badge. */
const guarded = "guarded";

const plainWords = new Map([
  ["taking over", "moving to the daemon"],
  ["returning", "returning to Kafka"],
  ["unguarded", "rollback not safe"],
  ["both sides", "also runs on Kafka"],
  ["mirror stopped", "offsets not copied to Kafka"],
]);

/** Names a phase, or a reason for attention, without the daemon's own terms. @param {string} id as the API has it */
export function inPlainWords(id) {
  const words = id.replace(/[-_]/g, " ");
  return plainWords.get(words) ?? words;
}

/** Nothing for a group that just runs on the daemon, or has stopped there. @param {Home & { state?: string }} group */
export function homeBadges({ home, phase, state }) {
  const ordinary = phase === guarded || phase === "unguarded" && state === "Empty";
  const unusual = phase && !ordinary && badge(troubles.includes(phase) ? "bad" : "info", inPlainWords(phase));
  return [home === "kafka" && badge("plain", "on Kafka"), unusual];
}

/** @param {Home} group */
export function homeNote({ home, phase, home_reason }) {
  const reason = home_reason || phase === guarded && "a consumer that connects directly to Kafka gets no partitions until the group has returned there.";
  if (!reason) return false;
  const title = home === "kafka" ? "On Kafka:" : "On the daemon:";
  return troubles.includes(phase ?? "") ? notice("bad", title, name(reason)) : h("p.muted", {}, title, " ", name(reason));
}

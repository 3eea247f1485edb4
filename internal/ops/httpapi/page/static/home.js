// The home of a group: Kafka or the daemon.

/** @import { Home } from "./types.js" */
import { h } from "./dom.js";
import { badge, name, notice } from "./widgets.js";

/** The phases that need an operator. */
const troubles = ["waiting", "both-sides", "mirror-stopped"];

/** The phase of a healthy group on the daemon, which a sentence explains in place of a badge. */
const guarded = "guarded";

/** Nothing for a group that just runs on the daemon. @param {Home} group */
export function homeBadges({ home, phase }) {
  const unusual = phase && phase !== guarded && badge(troubles.includes(phase) ? "bad" : "info", phase.replace("-", " "));
  return [home === "kafka" && badge("plain", "on Kafka"), unusual];
}

/** @param {Home} group */
export function homeNote({ home, phase, home_reason }) {
  const reason = home_reason || phase === guarded && "a consumer that joins this group directly at Kafka gets no partitions until the daemon has handed the group back";
  if (!reason) return false;
  const title = home === "kafka" ? "On Kafka:" : "On the daemon:";
  return troubles.includes(phase ?? "") ? notice("bad", title, name(reason)) : h("p.muted", {}, title, " ", name(reason));
}

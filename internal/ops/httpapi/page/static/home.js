// The home of a group: Kafka or the daemon.

/** @import { Home } from "./types.js" */
import { h } from "./dom.js";
import { badge, name, notice } from "./widgets.js";

/** The phases that need an operator. */
const troubles = ["waiting", "both-sides", "mirror-stopped"];

/** Nothing for a group that just runs on the daemon. @param {Home} group */
export function homeBadges({ home, phase }) {
  return [home === "kafka" && badge("plain", "on Kafka"), phase && badge(troubles.includes(phase) ? "bad" : "info", phase.replace("-", " "))];
}

/** @param {Home} group */
export function homeNote({ home, phase, home_reason: reason }) {
  if (!reason) return false;
  const title = home === "kafka" ? "On Kafka:" : "On the daemon:";
  return troubles.includes(phase ?? "") ? notice("bad", title, name(reason)) : h("p.muted", {}, title, " ", name(reason));
}

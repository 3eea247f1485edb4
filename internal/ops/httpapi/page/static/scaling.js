// A Kafka Streams application that is scaled in place.

/** @import { Scaling } from "./types.js" */
import { h } from "./dom.js";
import { badge, name, notice } from "./widgets.js";

/** @param {Scaling | undefined} scaling */
export function scalingBadge(scaling) {
  if (!scaling) return undefined;
  if (scaling.phase === "open") return badge(scaling.stopped ? "bad" : "plain", `factor ${scaling.factor}${scaling.kept ? ", in part" : ""}`);
  return badge(scaling.stopped ? "bad" : "info", `scaling to ${scaling.target}: ${scaling.phase}`);
}

/** @param {Scaling | undefined} scaling */
export function scalingNote(scaling) {
  if (!scaling?.note) return false;
  return scaling.paused ? notice("bad", "Scaling:", name(scaling.note)) : h("p.muted", {}, "Scaling: ", name(scaling.note));
}

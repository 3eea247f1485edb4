// The list of views.

/** @import { View } from "./types.js" */
import * as api from "./api.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { badge, card, empty, filterField, heading, loaded, name, paged, table } from "./widgets.js";

export function viewsScreen() {
  const example = h("code", {}, "coordinatord views create orders.x8 --of orders --factor 8");
  return [heading("Views"), ...loaded(api.views(), ({ views }) => [
    views.length === 0
      ? card("All views", false, empty("No views yet. A view presents a topic with more partitions: ", example))
      : card("All views", filterField("views"), paged("views", views, (view) => `${view.view} ${view.topic}`, viewTable)),
  ])];
}

/** @param {View[]} page */
function viewTable(page) {
  return table(page, (view) => view.view, [
    ["View", (view) => name(view.view), "wide"],
    ["Topic", (view) => name(view.topic)],
    ["Factor", (view) => `× ${view.factor}`, "num"],
    ["Partitions", (view) => `${number(view.topic_partitions)} → ${number(view.partitions)}`, "num"],
    ["State", viewState, "wide"],
  ]);
}

/** @param {View} view */
function viewState(view) {
  if (!view.serves) return [badge("bad", "not serving"), h("p.muted", {}, view.problem)];
  const notes = [...(view.warnings ?? []), ...(view.grown ? ["It has grown with its topic, and its shares are uneven."] : [])];
  return [badge(view.warnings ? "warn" : "good", "serving"), ...notes.map((note) => h("p.muted", {}, note))];
}

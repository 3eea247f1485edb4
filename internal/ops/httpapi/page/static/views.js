// The views: each with its state, its readers, and the spread of the records over its partitions.

/** @import { Spread, View, ViewUse } from "./types.js" */
import * as api from "./api.js";
import { command } from "./command.js";
import { h } from "./dom.js";
import { count, number } from "./format.js";
import { lagCell } from "./lag.js";
import { groupLink } from "./route.js";
import { badge, card, empty, facts, filterField, heading, loaded, name, notice, paged, table } from "./widgets.js";

const viewsPerPage = 5; // the daemon reads from Kafka for each
const readersPerPage = 5;
const maxBars = 128;

export function viewsScreen() {
  const example = command("coordinatord views create orders.x8 --of orders --factor 8");
  return [heading("Views"), ...loaded(api.views(), ({ views }) => [
    views.length === 0
      ? card("All views", false, empty("No views yet. A view presents a topic with more partitions. For a topic named orders:", example))
      : card("All views", filterField("views"), paged("views", views, (view) => `${view.view} ${view.topic}`, (page) => page.map(viewBlock), viewsPerPage)),
  ])];
}

/** @param {View} view */
function viewBlock(view) {
  return h("article.view", { "data-key": view.view, "aria-label": view.view },
    h("header", {},
      h("div.heading", {},
        h("h3", {}, name(view.view)),
        view.serves ? badge(view.warnings ? "warn" : "good", "serving") : badge("bad", "not serving"),
        view.listed && badge("info", "listed")),
      facts({ Topic: name(view.topic), Factor: `× ${view.factor}`, Partitions: `${number(view.topic_partitions)} → ${number(view.partitions)}` })),
    view.problem && notice("bad", "Stopped:", name(view.problem)),
    (view.warnings ?? []).map((warning) => notice("warn", "Warning:", name(warning))),
    view.grown && h("p.muted", {}, "It has grown with its topic, and its shares are uneven."),
    loaded(api.viewUse(view.view), (use) => [h("div.halves", {}, view.serves && spreadFigure(use), readers(use))]));
}

/** @param {ViewUse} use */
function readers({ view, readers, readers_total, readers_error }) {
  const none = readers_error ? `Not known: ${readers_error}.` : "No group reads this view.";
  if (readers.length === 0) return h("div.readers", {}, h("strong", {}, "Readers"), h("p.muted", {}, none));
  return h("div.readers", {},
    h("strong", {}, "Readers"),
    paged(`readers of ${view}`, readers, (reader) => reader.group, (page) => table(page, (reader) => reader.group, [
      ["Group", (reader) => h("a.clamp", { href: groupLink(reader.group) }, name(reader.group))],
      ["Members", (reader) => number(reader.subscribers ?? reader.members), "num"],
      ["Lag", (reader) => lagCell(reader), "num"],
    ]), readersPerPage),
    readers_total > readers.length && h("p.muted", {}, `and ${count(readers_total - readers.length, "more group")}`));
}

/** @param {ViewUse} use */
function spreadFigure({ spread, spread_error }) {
  const records = spread?.records.map(Number) ?? [];
  const total = records.reduce((sum, n) => sum + n, 0);
  const caption = h("figcaption", {},
    h("strong", {}, "Records by partition"),
    total > 0 && h("span.muted", {}, spread?.estimated ? `~${number(total)} in all, estimated` : `${number(total)} in all`));
  if (!spread) return h("figure.spread", {}, caption, h("p.muted", {}, "Not available: ", name(spread_error ?? "not measured")));
  if (total === 0) return h("figure.spread", {}, caption, h("p.muted", {}, "The topic has no records."));

  const [most, mean] = [Math.max(...records), total / records.length];
  const idle = records.filter((n) => n === 0).length;
  const verdict = `Partition ${records.indexOf(most)} is the fullest, with ${(most / mean).toFixed(1)} × the mean (dashed). ` +
    `That limits the speed-up to ${(total / most).toFixed(1)} of ${number(records.length)}.` + (idle > 0 ? ` Without records: ${count(idle, "partition")}.` : "");
  return h("figure.spread", {}, caption,
    h("div.canvas", { role: "img", "aria-label": `A bar for each of ${count(records.length, "partition")}` },
      bars(records, most, spread), h("span.mean", { style: `bottom: ${(100 * mean) / most}%` })),
    h("p.axis.muted", {}, h("span", {}, "0"), h("span", {}, number(records.length - 1))),
    h("p", {}, verdict));
}

/** With many partitions, a bar stands for the fullest of a run. @param {number[]} records @param {number} most @param {Spread} spread */
function bars(records, most, { estimated }) {
  const run = Math.ceil(records.length / maxBars);
  const fullest = Math.floor(records.indexOf(most) / run);
  return Array.from({ length: Math.ceil(records.length / run) }, (_, i) => {
    const part = records.slice(i * run, (i + 1) * run);
    const n = Math.max(...part);
    const title = `partition ${i * run + part.indexOf(n)}: ${estimated ? "~" : ""}${count(n, "record")}`;
    return h(`span.bar.${i === fullest ? "fullest" : ""}`, { title, style: `height: ${(100 * n) / most}%` });
  });
}

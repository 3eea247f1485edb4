// The groups that need attention, as coordinatord status lists them.

/** @import { AttentionItem } from "./types.js" */
import * as api from "./api.js";
import { command } from "./command.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { inPlainWords } from "./home.js";
import { groupLink } from "./route.js";
import { badge, card, name, notice, paged } from "./widgets.js";

const maxItems = 200;
const pageSize = 5;
const urgent = new Set(["both_sides", "waiting", "tasks_withheld", "stalled"]);

export function attentionCard() {
  const { data, error } = api.attention(maxItems);
  const { items = [], omitted = 0 } = data ?? {};
  const unknown = error ? [error] : data?.unknown ?? [];
  const title = items.length === 0 ? "Not known:" : error ? "Out of date:" : "Incomplete:";
  const calm = items.length + unknown.length === 0;
  return card("Needs attention", calm && h("span.muted", {}, data ? "No group needs attention." : "Loading…"),
    !calm && h("div.attention", {},
      unknown.map((reason) => notice("warn", title, name(reason))),
      items.length > 0 && paged("problems", items, (item) => item.group, (page) => h("ul", {}, page.map(entry)), pageSize),
      omitted > 0 && h("p.muted", {}, `There are ${number(omitted)} more:`, command("coordinatord status"))));
}

/** @param {AttentionItem} item */
function entry({ group, problem, detail, next }) {
  return h("li", { "data-key": `${problem} ${group}` },
    h("a.clamp", { href: groupLink(group) }, badge(urgent.has(problem) ? "bad" : "warn", inPlainWords(problem)), " ", name(group)),
    h("p", {}, name(detail)),
    command(next));
}

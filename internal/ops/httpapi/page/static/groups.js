// The first screen: the groups that need attention, a summary, and the list of all.

/** @import { GroupSummary } from "./types.js" */
import * as api from "./api.js";
import { attentionCard } from "./attention.js";
import { kafkaTile, leaderTile } from "./cluster.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { stuckKeys } from "./frontier.js";
import { topicsOf } from "./group.js";
import { homeBadges } from "./home.js";
import { scalingBadge } from "./scaling.js";
import { pauseBadge } from "./steering.js";
import { lagCell } from "./lag.js";
import { paces } from "./poll.js";
import { groupLink, param } from "./route.js";
import { badge, card, choice, empty, filterField, heading, loaded, name, pager, stateBadge, table, tiles } from "./widgets.js";

/** The states that each choice of the list stands for. */
const phases = new Map([
  ["Stable", ["Stable"]],
  ["Rebalancing", ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "NotReady"]],
  ["Empty", ["Empty"]],
]);
const pageSize = 20;
const maxTopics = 3;

/** The daemon filters, counts and pages: it may have 100,000 groups. */
function currentPage() {
  const cursor = param("groups.page");
  return api.groups({
    limit: String(pageSize),
    order: "active", // groups with members come first: a large cluster has many abandoned ones
    contains: param("groups"),
    state: phases.get(param("state"))?.join(",") ?? "",
    cursor: /^\d+$/.test(cursor) ? "" : cursor, // a bookmark may have a page number
  });
}

export function groupsScreen() {
  const views = api.views().data?.views;
  return [heading("Groups"), attentionCard(), ...loaded(currentPage(), ({ groups, page }) => {
    /** @param {string[]} states */
    const count = (states) => states.reduce((sum, state) => sum + (page.states[state] ?? 0), 0);
    const choices = choice("groups", "state", [["", "All"], ...[...phases].map(([phase, states]) => [phase, `${phase} ${number(count(states))}`])]);
    return [
      tiles([
        ["Groups", number(page.total), `${number(page.total - count(["Empty"]))} with members`],
        ["Views", number(views?.length), views && `${number(views.filter((view) => view.serves).length)} serving`],
        leaderTile(),
        kafkaTile(),
      ]),
      page.total === 0
        ? card("All groups", false, firstSteps())
        : card("All groups", [choices, filterField("groups")],
          groups.length > 0 ? groupTable(groups) : empty(page.matching > 0 ? "No more groups." : param("groups") ? "No groups match the filter." : "No groups."),
          pager("groups", { from: page.offset, to: page.offset + groups.length, count: page.matching, previous: page.previous, next: page.next })),
    ];
  })];
}

function firstSteps() {
  const servers = api.cluster().data?.nodes.map((node) => node.bootstrap).join(",") ?? "";
  return empty("No groups yet. Start a consumer with ", h("code", {}, `bootstrap.servers=${servers}`));
}

/** Only the groups on the page are described, because each description asks Kafka for log end offsets. @param {GroupSummary[]} page */
function groupTable(page) {
  const rows = page.map((summary) => {
    const { data, error, status } = api.group(summary.group, paces.list);
    const detail = error && status ? undefined : data;
    return { ...summary, detail, stuck: detail && stuckKeys(detail).length > 0 };
  });
  return table(rows, (row) => row.group, [
    ["Group", (row) => h("a.clamp", { href: groupLink(row.group) }, name(row.group)), "wide"],
    ["State", (row) => [stateBadge(row.state), ...[pauseBadge(row.pause), scalingBadge(row.scaling), ...homeBadges(row)].flatMap((mark) => (mark ? [" ", mark] : []))]],
    ["Type", (row) => (row.detail?.lanes ? badge(row.detail.lanes.findings ? "warn" : "info", "lanes") : row.shared || row.detail?.shared ? badge("info", "range") : row.type)],
    ["Members", ({ detail }) => [detail?.members.some((m) => m.silent) && badge("warn", "silent"), " ", number(detail?.members.length)], "num"],
    ["Lag", (row) => [row.stuck && badge("bad", "stuck"), " ", ...lagCell(row.detail ?? row)], "num"],
    ["Topics", ({ detail }) => detail && topicList(topicsOf(detail)), "wide"],
  ]);
}

/** @param {string[]} topics */
function topicList(topics) {
  const more = topics.length - maxTopics;
  return topics.length > 0 && [name(topics.slice(0, maxTopics).join(", ")), more > 0 && ` and ${number(more)} more`];
}

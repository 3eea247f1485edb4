// The first screen: a summary and the list of groups.

/** @import { GroupSummary } from "./types.js" */
import * as api from "./api.js";
import { kafkaTile, leaderTile } from "./cluster.js";
import { h } from "./dom.js";
import { groupLag, number } from "./format.js";
import { stuckTimes } from "./frontier.js";
import { topicsOf } from "./group.js";
import { paces } from "./poll.js";
import { groupLink, param } from "./route.js";
import { badge, card, choice, empty, filterField, heading, loaded, name, paged, stateBadge, table, tiles } from "./widgets.js";

const phases = ["Stable", "Rebalancing", "Empty"];
const maxTopics = 3;

/** @param {GroupSummary} group */
const phaseOf = ({ state }) => (phases.includes(state) ? state : "Rebalancing");

export function groupsScreen() {
  const views = api.views().data?.views;
  return [heading("Groups"), ...loaded(api.groups(), ({ groups }) => {
    /** @param {string} phase */
    const inPhase = (phase) => groups.filter((group) => phaseOf(group) === phase);
    // Groups with members come first: a large cluster has many abandoned ones.
    const listed = param("state") ? inPhase(param("state")) : [...groups.filter((group) => group.state !== "Empty"), ...inPhase("Empty")];
    const states = choice("groups", "state", [["", "All"], ...phases.map((phase) => [phase, `${phase} ${number(inPhase(phase).length)}`])]);
    return [
      tiles([
        ["Groups", number(groups.length), `${number(groups.length - inPhase("Empty").length)} with members`],
        ["Views", number(views?.length), views && `${number(views.filter((view) => view.serves).length)} serving`],
        leaderTile(),
        kafkaTile(),
      ]),
      groups.length === 0
        ? card("All groups", false, firstSteps())
        : card("All groups", [states, filterField("groups")], paged("groups", listed, (group) => group.group, groupTable)),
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
    const { data, previous, time = 0, error, status } = api.group(summary.group, paces.list);
    const detail = error && status ? undefined : data;
    return { ...summary, detail, stuck: detail?.shared && stuckTimes(detail.shared, previous?.shared, time).some(Boolean) };
  });
  return table(rows, (row) => row.group, [
    ["Group", (row) => h("a.clamp", { href: groupLink(row.group) }, name(row.group)), "wide"],
    ["State", (row) => stateBadge(row.state)],
    ["Type", (row) => (row.shared || row.detail?.shared ? badge("info", "range") : row.type)],
    ["Members", ({ detail }) => [detail?.members.some((m) => m.silent) && badge("warn", "silent"), " ", number(detail?.members.length)], "num"],
    ["Lag", ({ detail, stuck }) => [stuck && badge("bad", "stuck"), " ", detail ? groupLag(detail) : "–"], "num"],
    ["Topics", ({ detail }) => detail && topicList(topicsOf(detail)), "wide"],
  ]);
}

/** @param {string[]} topics */
function topicList(topics) {
  const more = topics.length - maxTopics;
  return topics.length > 0 && [name(topics.slice(0, maxTopics).join(", ")), more > 0 && ` and ${number(more)} more`];
}

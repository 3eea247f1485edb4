// What a streams group (KIP-1071) has beyond other groups: statuses, and the tasks of its members.

/** @import { Group, Member, StreamsGroup, Task } from "./types.js" */
import { h } from "./dom.js";
import { count, number, runs } from "./format.js";
import { badge, card, filterField, name, notice, paged, table } from "./widgets.js";

/** @param {StreamsGroup} streams */
export const statusNotices = ({ statuses, warnings = [] }) => [
  ...statuses.map((status) => notice("warn", `${status.name}:`, name(status.detail))),
  ...warnings.map((warning) => notice("warn", "Warning:", name(warning))),
];

/** @param {Member} member @param {Task["role"]} role */
const tasksOf = (member, role) => member.streams?.tasks.filter((task) => task.role === role) ?? [];

/** @param {Group} group @returns {[string, string, string]} */
export function tasksTile({ members }) {
  /** @param {Task["role"]} role */
  const held = (role) => members.flatMap((member) => tasksOf(member, role)).filter((task) => task.state !== "pending").length;
  return ["Active tasks", number(held("active")), `${count(held("standby"), "standby")}, ${count(held("warm-up"), "warm-up")}`];
}

/** The threads of a process are neighbors. @param {Group} group @param {StreamsGroup} streams */
export function tasksCard(group, streams) {
  /** @param {Member} m */
  const process = (m) => m.streams?.process_id ?? "";
  /** @param {Member} m */
  const text = (m) => [m.client_id, process(m), m.streams?.endpoint, m.streams?.tasks.map((task) => task.task)].join(" ");
  const members = group.members.toSorted((a, b) => process(a).localeCompare(process(b)) || a.client_id.localeCompare(b.client_id));
  return card("Tasks", filterField("tasks"), paged("tasks", members, text, (page) => table(page, (m) => m.member_id, [
    ["Thread", (m) => [
      name(m.client_id), " ", m.streams?.epoch === -2 && badge("warn", "away"),
      h("p.muted.clamp", {}, "process ", name([process(m), m.streams?.endpoint].filter(Boolean).join(", "))),
    ], "wide"],
    ["Active", (m) => taskList(tasksOf(m, "active"))],
    ["Standby", (m) => taskList(tasksOf(m, "standby"))],
    ["Warm-up", (m) => tasksOf(m, "warm-up").map((task) => warmUp(task, streams)), "wide"],
  ])));
}

/** A line for each subtopology and state, such as "0_0–0_3, 0_6". @param {Task[]} tasks */
function taskList(tasks) {
  return [...Map.groupBy(tasks, (task) => `${task.state} ${task.subtopology}`).values()].map((same) => h("p", {},
    name(runs(same.map((task) => task.partition)).replace(/\d+/g, (n) => `${same[0].subtopology}_${n}`)), " ", stateBadge(same[0])));
}

/** @param {Task} task */
const stateBadge = ({ state }) => state !== "assigned" && badge(state === "revoking" ? "warn" : "plain", state);

/** @param {Task} task @param {StreamsGroup} streams */
function warmUp(task, { acceptable_recovery_lag }) {
  const { offset, end_offset, lag } = task;
  const known = offset !== undefined && end_offset !== undefined;
  const percent = known && end_offset > 0 ? Math.min(100, Math.floor((100 * Number(offset)) / Number(end_offset))) : 100;
  const note = lag === undefined ? (offset === undefined ? "no progress reported yet" : `at offset ${number(offset)}, the end is not known`)
    : lag <= acceptable_recovery_lag ? "caught up" : `${number(lag)} behind, takes over at ${number(acceptable_recovery_lag)}`;
  return h("div.warm-up", {},
    h("p", {}, name(task.task), " ", stateBadge(task), known && [h("progress", { max: 100, value: percent, "aria-label": `Progress of ${task.task}` }), `${percent} %`]),
    h("p.muted", {}, note));
}

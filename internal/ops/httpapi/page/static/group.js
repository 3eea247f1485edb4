// One group: its members, its offsets and, for a range group, its key ranges or lanes.

/** @import { Group, Member, Offset } from "./types.js" */
import * as api from "./api.js";
import { assignColors, ownerChip } from "./colors.js";
import { h } from "./dom.js";
import { count, duration, number, partitionName, runs } from "./format.js";
import { stuckKeys } from "./frontier.js";
import { homeBadges, homeNote } from "./home.js";
import { scalingBadge, scalingNote } from "./scaling.js";
import { optionsCard, orderHeader, pauseBadge, pauseNotice } from "./steering.js";
import { lagCard, lagCell, lagTile } from "./lag.js";
import { hasWorkers, noteMembers, ownerHost } from "./owners.js";
import { parkedCard, stuckNotices } from "./parked.js";
import { paces } from "./poll.js";
import { rangesCard } from "./ranges.js";
import { param } from "./route.js";
import { statusNotices, tasksCard, tasksTile } from "./streams.js";
import { foundKey, whoisCard } from "./whois.js";
import { badge, card, choice, filterField, heading, loaded, name, notice, paged, stateBadge, table, tiles } from "./widgets.js";

export function groupScreen() {
  const resource = api.group(param("name"), paces.detail);
  const { data, time = 0 } = resource;
  noteMembers(data?.members ?? []);
  assignColors(data?.shared?.workers ?? []);
  return [
    heading(name(param("name")), data && stateBadge(data.state), pauseBadge(data?.pause), kindBadge(data), scalingBadge(data?.scaling), ...homeBadges(data ?? {})),
    ...loaded(resource, (group) => [
      summary(group),
      pauseNotice(group, time),
      scalingNote(group.scaling),
      homeNote(group),
      ...laneNotices(group),
      ...stuckNotices(group),
      group.parked && parkedCard(group.parked, time),
      ...(group.streams ? [...statusNotices(group.streams), tasksCard(group, group.streams)] : []),
      group.home !== "kafka" && lagCard(group, time),
      keysHaveOwners(group) && whoisCard(topicsOf(group), orderHeader(group.lanes), hasWorkers(group)),
      group.shared && rangesCard(group.shared, hasWorkers(group), stuckKeys(group), keysHaveOwners(group) ? foundKey()?.data : undefined),
      group.lanes && group.lanes.mode !== "off" && optionsCard(group.lanes),
      membersCard(group, time),
      offsetsCard(group),
    ]),
  ];
}

/** @param {Group} group */
const keysHaveOwners = (group) => group.home !== "kafka" && group.lanes?.order !== "none";

/** @param {Group | undefined} group */
function kindBadge(group) {
  if (group?.streams) return badge("info", "streams group");
  return group?.lanes ? badge("info", `lanes ${group.lanes.mode}`) : group?.shared && badge("info", "range group");
}

/** The topics that a group reads or has offsets of, sorted. @param {Group} group */
export function topicsOf(group) {
  const uses = [...group.offsets, ...group.members.flatMap((member) => member.assignment), ...(group.shared?.partitions ?? [])];
  return [...new Set(uses.map((use) => use.topic))].sort();
}

/** @param {Group} group */
function summary(group) {
  const { members, shared, lanes } = group;
  const silent = members.filter((member) => member.silent).length;
  const generation = group.generation >= 0 && `${group.consumer || group.streams ? "epoch" : "generation"} ${group.generation}`;
  const useful = lanes?.useful_consumers ? h("span", { title: lanes.useful_reason }, `more than ${number(lanes.useful_consumers)} would not help`) : false;
  return tiles([
    lagTile(group),
    ["Members", number(members.length), silent ? badge("warn", `${silent} silent`) : useful || generation],
    lanes ? ["Lanes", number(lanes.lanes), lanes.lanes ? `in ${count(lanes.split_partitions, "partition")}` : "no partition is split"]
      : shared ? ["Workers", number(shared.workers.length), `read amplification ${shared.read_amplification}`]
      : group.streams ? tasksTile(group)
      : [group.consumer ? "Assignor" : "Protocol", name(group.protocol || "–"), group.consumer ? "run by the coordinator" : "chosen by the members"],
    ["Partitions", number((shared?.partitions ?? partitionsOf(group)).length), `in ${count(topicsOf(group).length, "topic")}`],
  ]);
}

/** @param {Group} group */
function laneNotices({ lanes, shared }) {
  return ((lanes ?? shared)?.notes ?? []).map((note) => {
    const kind = lanes?.findings?.find((finding) => finding.text === note)?.kind;
    return notice(kind && kind !== "withheld" ? "bad" : "warn", lanes ? "Lanes:" : "Workers:", name(kind ? `${kind.replace("_", " ")}: ${note}` : note));
  });
}

/** @param {Group} group @param {number} now */
function membersCard(group, now) {
  const workers = Map.groupBy(group.shared?.workers ?? [], (worker) => worker.member_id);
  const ranges = (group.shared?.partitions ?? []).flatMap(({ topic, ranges }) => ranges.map((range) => ({ topic, ...range })));
  const lanes = Map.groupBy(ranges.filter((range) => range.lane), (range) => range.member_id);
  /** @param {Member} m @param {string} topic */
  function lanesOf(m, topic) {
    const numbers = (lanes.get(m.member_id) ?? []).filter((range) => range.topic === topic).map((range) => range.lane ?? 0);
    return numbers.length > 0 && ` (${numbers.length === 1 ? "lane" : "lanes"} ${runs(numbers)})`;
  }
  /** A member without named workers owns its ranges itself, so its id has their color. @param {Member} m */
  const memberID = (m) => (workers.get(m.member_id)?.some((w) => !w.worker) ? ownerChip(m) : name(m.member_id));
  /** @param {Member} m */
  const text = (m) => [m.member_id, m.client_id, m.instance_id, m.host, workers.get(m.member_id)?.map((w) => w.worker)].join(" ");
  return card("Members", filterField("members"), paged("members", group.members, text, (page) => table(page, (m) => m.member_id, [
    ["Member", (m) => [
      name(m.client_id), " ", m.member_id === group.leader && badge("plain", "leader"),
      m.consumer?.protocol === "classic" && badge("plain", "classic"),
      h("p.muted.clamp", {}, memberID(m)),
      m.instance_id && h("p.muted", {}, "instance ", name(m.instance_id)),
      m.consumer?.regex && h("p.muted.clamp", {}, "regex ", name(m.consumer.regex)),
    ], "wide"],
    ["Host", ownerHost],
    ["Last heard", (m) => m.last_heard && [`${duration(now - Date.parse(m.last_heard))} ago `, m.silent && badge("warn", "silent")]],
    ["Assignment", (m) => [
      ...m.assignment.map((held) => h("p", {}, name(held.topic), ": ", runs(held.partitions ?? []), lanesOf(m, held.topic))),
      m.assignment.length === 0 && name(m.reason ?? "none"),
      pendingTarget(m),
      h("p.chips", {}, workers.get(m.member_id)?.filter((w) => w.worker).map(ownerChip)),
    ], "wide"],
  ])));
}

/** The target of a consumer group's member, until the member has it. @param {Member} member */
function pendingTarget({ assignment, consumer }) {
  if (!consumer) return false;
  const [held, target] = [assignment, consumer.target].map((topics) => topics.map((t) => `${t.topic}: ${runs(t.partitions ?? [])}`).join("; "));
  return held !== target && h("p.muted", {}, "target ", name(target || "none"));
}

/** A group's partitions, with or without an offset, and who reads them. @param {Group} group */
function partitionsOf(group) {
  /** @type {Map<string, Offset & { readers: string[] }>} */
  const rows = new Map([...group.offsets, ...(group.uncommitted ?? [])].map((row) => [partitionName(row), { offset: -1, ...row, readers: [] }]));
  for (const member of group.members) {
    for (const { topic, partitions } of member.assignment) {
      for (const partition of partitions ?? []) {
        const key = partitionName({ topic, partition });
        if (!rows.has(key)) rows.set(key, { topic, partition, offset: -1, readers: [] });
        rows.get(key)?.readers.push(member.client_id);
      }
    }
  }
  return [...rows.values()];
}

/** @param {Group} group */
function offsetsCard(group) {
  const rows = partitionsOf(group).sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
  /** @param {Offset} row */
  const lag = (row) => Number(row.lag_records ?? 0);
  if (param("order") === "lag") rows.sort((a, b) => lag(b) - lag(a));
  const most = rows.reduce((max, row) => Math.max(max, lag(row)), 1);
  const tools = [choice("offsets", "order", [["", "By name"], ["lag", "By lag"]]), filterField("offsets")];
  return card("Offsets", tools, paged("offsets", rows, partitionName, (page) => table(page, partitionName, [
    ["Partition", (row) => [name(partitionName(row)), row.metadata && h("p.muted.clamp", {}, "metadata ", name(row.metadata))], "wide"],
    ["Committed", (row) => number(row.offset), "num"],
    ["Log end", (row) => number(row.log_end), "num"],
    ["Lag", (row) => lagCell(row, h("span.meter", { style: `--fill: ${(100 * lag(row)) / most}%` })), "num"],
    ["Read by", ({ readers }) => (readers.length === 1 ? name(readers[0]) : count(readers.length, "member"))],
  ])));
}

// Parked keys, a running probe and stalled offsets. HTTP has no ACLs, so it shows a key's hash, its slot, in place of the key.

/** @import { Group, ParkedKey } from "./types.js" */
import { groupCommand } from "./command.js";
import { h } from "./dom.js";
import { count, duration, number, partitionName } from "./format.js";
import { badge, card, filterField, name, notice, paged, table } from "./widgets.js";

/** @param {Group} group */
export function stuckNotices(group) {
  const { parked, stalls, lanes } = group;
  const [stall, probe] = [stalls?.[0], lanes?.probe];
  const suspect = probe?.suspect ? ` It suspects ${partitionName(probe.suspect)} at offset ${probe.suspect.offset}.` : "";
  return [
    parked && notice("warn", `${count(parked.length, "key")} parked.`,
      ["Parked records are no part of the lag. They wait until they are retried or skipped. To see their keys:", groupCommand("keys list", group)]),
    probe && notice("warn", "Probe:", name(`the daemon has been searching for a bad record for ${duration(1000 * probe.seconds)}.${suspect}`)),
    stall && !probe && notice("warn", stall.uncommitted || stall.unread || stall.last_record ? "Possibly stalled:" : "Stalled:", [
      name(`${partitionName(stall)} has stood at offset ${stall.offset} for ${duration(1000 * stall.seconds)}${stall.unread ? `; ${stall.unread}` : ""}.`),
      ...(stall.unread ? [] : [" To see what helps:", groupCommand("groups describe", group)]),
    ]),
  ];
}

/** @param {ParkedKey[]} parked @param {number} now in Unix milliseconds */
export function parkedCard(parked, now) {
  /** @param {ParkedKey} k */
  const id = (k) => `${partitionName(k)} ${k.slot_hex}`;
  return card("Parked keys", filterField("parked"), paged("parked", parked, id, (page) => table(page, id, [
    ["Partition", (k) => [name(partitionName(k)), h("p.muted", {}, `key hash ${k.slot_hex}`)], "wide"],
    ["Parked", (k) => [`${duration(now - Date.parse(k.since))} ago `, k.revoking && badge("warn", k.delivering ? "delivering" : "revoking"), h("p.muted", {}, k.cause)]],
    ["Retry", (k) => retryCell(k, now), "wide"],
    ["Offset", (k) => number(k.offset), "num"],
    ["Waiting", (k) => [`${k.estimated ? "~" : ""}${number(k.waiting_records)} `, k.lost_records > 0 && badge("bad", `${number(k.lost_records)} or more lost`)], "num"],
    ["Retention", (k) => [
      k.retention_seconds !== undefined && `${duration(1000 * k.retention_seconds)} left`,
      k.retention_note && h("p.muted", {}, k.retention_note),
    ], "wide"],
  ])));
}

/** @param {ParkedKey} key @param {number} now in Unix milliseconds */
function retryCell({ retry }, now) {
  if (!retry || retry.state === "manual") return "by hand";
  const next = retry.next ? ` in ${duration(Math.max(0, Date.parse(retry.next) - now))}` : "";
  return [
    retry.withheld ? badge("bad", retry.state.replace("_", " ")) : retry.state + next,
    h("p.muted", {}, name(retry.withheld ?? `${retry.failures} of ${retry.retries} have failed`)),
  ];
}

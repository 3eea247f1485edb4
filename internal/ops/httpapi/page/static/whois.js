// The search for a key's owner, as `coordinatord whois` does it.

/** @import { Key } from "./types.js" */
import * as api from "./api.js";
import { ownerChip } from "./colors.js";
import { h } from "./dom.js";
import { number, partitionName, reason, slot } from "./format.js";
import { ownerHost } from "./owners.js";
import { paces } from "./poll.js";
import { param, route } from "./route.js";
import { badge, facts, loaded, name } from "./widgets.js";

/** The answer for the key in the URL, if there is one. The empty key is a key. */
export function foundKey() {
  if (!route().params.has("key")) return undefined;
  const query = { topic: param("topic"), key: param("key"), key_encoding: param("encoding") };
  /** @param {string} partition */
  const follow = (partition) => api.key(param("name"), { ...query, partition }, paces.detail);
  if (param("partition")) return follow(param("partition"));
  // Without a partition the daemon reads records to find the key, which is too costly to repeat.
  const search = api.key(param("name"), query, paces.once);
  if (!search.data) return search;
  const live = follow(String(search.data.partition));
  const { found_at, also_in, not_found } = search.data;
  return { ...live, data: { ...(live.data ?? search.data), found_at, also_in, not_found } };
}

/** @param {string[]} topics @param {string | undefined} header by which the group orders @param {boolean} workers whether it has any */
export function whoisCard(topics, header, workers) {
  const found = foundKey();
  return topics.length > 0 && h("section.card.body", { "aria-label": "Whois", "data-key": "whois" },
    h("form.whois", { role: "search", autocomplete: "off", autocapitalize: "off" },
      h("label.key", {}, "Who has this key?", h("input", { type: "search", name: "key", value: param("key"), placeholder: header === undefined ? "Record key" : `Value of the header ${header}` })),
      select("Topic", "topic", topics),
      select("Encoding", "encoding", ["text", "hex"]),
      h("label", {}, "Partition or lane", h("input", { type: "number", min: 0, name: "partition", value: param("partition"), placeholder: "auto" })),
      h("button.primary", {}, "Find")),
    found && h("div.answer", {}, loaded(found, (key) => answer(key, workers))),
    // Only the owner is announced: the offsets change at each refresh.
    h("p.unseen", { "aria-live": "polite" }, found?.data ? ["Owner: ", ownerChip(found.data.range)] : found?.error));
}

/** @param {string} label @param {string} field @param {string[]} values */
function select(label, field, values) {
  const options = values.map((value) => h("option", { value, selected: value === param(field), "data-key": value }, value));
  return h("label", {}, label, h("select", { name: field }, options));
}

/** @param {Key} key @param {boolean} workers */
function answer(key, workers) {
  const { range } = key;
  return [
    facts({
      Owner: ownerChip(range),
      Host: ownerHost(range),
      Partition: name(partitionName(key)),
      Lane: range.lane?.toString(),
      Slot: workers && h("code", {}, slot(key.slot)),
      State: key.parked ? badge("warn", "parked") : range.state,
      Lease: workers && range.lease?.toString(),
      [workers ? "Frontier" : "Committed"]: number(key.frontier),
      "Offsets behind": number(key.lag),
      "Seen at offset": key.found_at !== undefined && number(key.found_at),
      Reason: !key.parked && range.reason && name(reason(range.reason)),
    }),
    key.not_found !== undefined && h("p.muted", {}, `The partition is the Java client's choice, because ${key.not_found}.`),
    key.also_in !== undefined && h("p.muted", {}, `The key is also in partition ${key.also_in.join(", ")}.`),
  ];
}

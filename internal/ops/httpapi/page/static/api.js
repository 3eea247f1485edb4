// The JSON API. Paths are relative, so that the page also works below a path of a reverse proxy.

/** @import { Pace, Resource } from "./poll.js" */
/** @import { Attention, Cluster, Group, GroupsPage, GroupSummary, Kafka, Key, Readiness, View, ViewUse } from "./types.js" */
import { paces, watch, watchList } from "./poll.js";

/** @returns {Resource<Readiness>} */
export const readiness = () => watch("readyz", paces.health);

/** @returns {Resource<Cluster>} */
export const cluster = () => watch("v1/cluster?probe=true", paces.health);

/** @returns {Resource<Kafka>} */
export const kafka = () => watch("v1/kafka", paces.health);

/** @param {number} limit @returns {Resource<Attention>} */
export const attention = (limit) => watch(`v1/attention?limit=${limit}`, paces.list);

/** @returns {Resource<{ views: View[] }>} */
export const views = () => watch("v1/views", paces.list);

/** @param {string} name @returns {Resource<ViewUse>} */
export const viewUse = (name) => watch(`v1/views/${encodeURIComponent(name)}`, paces.list);

/** @param {Record<string, string>} query @returns {Resource<{ groups: GroupSummary[], page: GroupsPage }>} */
export const groups = (query) => watchList(`v1/groups?${new URLSearchParams(query)}`, paces.list);

/** @param {string} name @param {Pace} pace @returns {Resource<Group>} */
export const group = (name, pace) => watch(groupPath(name, "", {}), pace);

/** @param {string} name of the group @param {Record<string, string>} query @param {Pace} pace @returns {Resource<Key>} */
export const key = (name, query, pace) => watch(groupPath(name, "/key", query), pace);

/** @param {string} name @param {string} suffix @param {Record<string, string>} query */
function groupPath(name, suffix, query) {
  const inQuery = ["", ".", ".."].includes(name); // not usable as a path segment, even when escaped
  const search = String(new URLSearchParams(inQuery ? { ...query, group: name } : query));
  return `v1/groups/${inQuery ? "-" : encodeURIComponent(name)}${suffix}${search && `?${search}`}`;
}

// The daemons and the Kafka behind them, as this node knows them.

/** @import { Cluster, ClusterNode } from "./types.js" */
import * as api from "./api.js";
import { h } from "./dom.js";
import { count, runs } from "./format.js";
import { badge, card, facts, heading, loaded, name, table, tiles } from "./widgets.js";

/** @returns {[string, string, string]} */
export function leaderTile() {
  const cluster = api.cluster().data;
  return ["Leader", cluster?.leader_id ? `Node ${cluster.leader_id}` : "None", cluster ? `term ${cluster.term}` : ""];
}

/** @returns {[string, string, string]} */
export function kafkaTile() {
  const kafka = api.kafka().data;
  return kafka ? ["Kafka", count(kafka.brokers.length, "broker"), kafka.reachable ? "reachable" : "unreachable"] : ["Kafka", "–", ""];
}

export function clusterScreen() {
  return [heading("Cluster"), ...loaded(api.cluster(), (cluster) => [
    tiles([
      ["Nodes", String(cluster.nodes.length), count(cluster.nodes.filter((node) => node.voter).length, "voter")],
      ["This daemon", `Node ${cluster.node_id}`, location.host],
      leaderTile(),
      kafkaTile(),
    ]),
    card("Nodes", h("p.muted", {}, "To see which nodes answer, run ", h("code", {}, "coordinatord cluster members")),
      table(cluster.nodes, (node) => String(node.id), [
        ["Node", (node) => `Node ${node.id}${node.rack ? ` (${node.rack})` : ""}`, "wide"],
        ["Role", (node) => [role(cluster, node), " ", node.draining && badge("warn", "draining")]],
        ["Client address", (node) => h("code", {}, node.bootstrap || "–")],
        ["Raft address", (node) => h("code", {}, node.raft || "–")],
        ["Advertised for brokers", (node) => (cluster.nodes.length === 1 ? "all" : runs(node.brokers ?? []) || "none")],
      ])),
    card("Kafka", false, loaded(api.kafka(), (kafka) => [h("div.body", {}, facts({
      State: kafka.reachable ? badge("good", "reachable") : badge("bad", "unreachable"),
      "Cluster id": name(kafka.cluster_id || "–"),
      "Broker ids": runs(kafka.brokers) || "none",
    }))])),
  ])];
}

/** @param {Cluster} cluster @param {ClusterNode} node */
function role(cluster, node) {
  return node.id === cluster.leader_id ? badge("info", "leader") : badge("plain", node.voter ? "voter" : node.data ? "data" : "non-voter");
}

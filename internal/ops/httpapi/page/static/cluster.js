// The daemons and the Kafka behind them, as this node knows them.

/** @import { Cluster, ClusterNode } from "./types.js" */
import * as api from "./api.js";
import { h } from "./dom.js";
import { count, runs } from "./format.js";
import { badge, card, facts, heading, loaded, name, notice, table, tiles } from "./widgets.js";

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

/** The alert on every screen while a node is missing. @param {Cluster | undefined} cluster */
export function nodesAlert(cluster) {
  const faults = (cluster?.nodes ?? []).flatMap((node) => (node.down ? `Node ${node.id} is down.` : node.voteless ? `Node ${node.id} has lost its vote.` : []));
  const quorum = cluster?.quorum;
  const endangered = quorum && quorum.available < quorum.voters && quorum.available <= quorum.majority;
  return faults.length > 0 && notice(endangered ? "bad" : "warn", faults.join(" "), quorum?.outlook);
}

export function clusterScreen() {
  return [heading("Cluster"), ...loaded(api.cluster(), (cluster) => [
    tiles([
      ["Nodes", String(cluster.nodes.length), nodesNote(cluster)],
      ["This daemon", `Node ${cluster.node_id}`, location.host],
      leaderTile(),
      kafkaTile(),
    ]),
    card("Nodes", !nodesAlert(cluster) && h("p.muted", {}, cluster.quorum?.outlook),
      table(cluster.nodes, (node) => String(node.id), [
        ["Node", (node) => `Node ${node.id}${node.rack ? ` (${node.rack})` : ""}`, "wide"],
        ["Role", (node) => role(cluster, node)],
        ["State", state],
        ["Client address", (node) => h("code", {}, node.bootstrap || "–")],
        ["Raft address", (node) => (cluster.standalone ? "none without a cluster" : h("code", {}, node.raft || "–"))],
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

/** @param {ClusterNode} node */
function state(node) {
  if (node.down) return [badge("bad", "down"), node.refused && h("p.muted", {}, name(node.refused))];
  if (node.voteless) return [badge("bad", "no vote"), h("p.muted", {}, "It has lost its data directory. Remove it from the cluster, and add it again.")];
  return node.draining ? badge("warn", "draining") : badge("good", "up");
}

/** @param {Cluster} cluster */
function nodesNote({ nodes }) {
  const down = nodes.filter((node) => node.down).length;
  return [count(nodes.filter((node) => node.voter).length, "voter"), " ", down > 0 && badge("bad", `${down} down`)];
}

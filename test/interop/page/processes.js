// Starts the daemons and the Kafka clients, from the programs that `make page` builds.

/** @import { ChildProcess } from "node:child_process" */
/** @import { AddressInfo } from "node:net" */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/**
 * @typedef {object} Target
 * @property {string} url of the page
 * @property {string} bootstrap
 * @property {number} pid of the daemon that serves the page
 * @property {Peer[]} peers the other daemons
 * @property {(peer?: Peer) => Promise<unknown>} restart brings that daemon, or a peer, back after a kill
 */
/** @typedef {{ id: number, pid: number, url: string }} Peer */

export const bin = fileURLToPath(new URL("../../../bin", import.meta.url));
export const scratch = mkdtempSync(join(tmpdir(), "coordinatord-page-"));

// The daemon would take the variables of the test harness for misspelled settings.
const cleanEnv = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("COORDINATORD_")));

/** @type {Set<ChildProcess>} */
const running = new Set();
process.on("exit", () => running.forEach((child) => child.kill()));

/** Only ends a program that hangs. On a busy machine, creating 100,000 groups on three daemons takes over five minutes. */
const timeout = 900_000;

/** Runs a program to its end, and rejects if it fails. @param {string} program @param {string[]} args */
export const run = (program, ...args) => promisify(execFile)(join(bin, program), args, { env: cleanEnv, timeout });

/** Runs a line as an operator's shell would. @param {string} line */
export const paste = (line) => promisify(execFile)("bash", ["-c", line], { env: { ...cleanEnv, PATH: `${bin}:${cleanEnv.PATH}` }, timeout });

/** Starts a program that runs until stopAll. @param {string} program @param {string[]} args */
export function start(program, ...args) {
  const child = spawn(join(bin, program), args, { env: program === "cluster" ? process.env : cleanEnv });
  running.add(child.on("exit", () => running.delete(child)));
  const streams = [child.stdout, child.stderr];
  let output = "";
  for (const stream of streams) stream.on("data", (chunk) => (output += chunk));
  /** @type {(pattern: RegExp) => Promise<string[]>} */
  const prints = (pattern) => new Promise((resolve, reject) => {
    const check = () => {
      const match = output.match(pattern);
      if (match) resolve(match);
    };
    check();
    for (const stream of streams) stream.on("data", check);
    child.on("close", () => reject(new Error(`${program} ended without printing ${pattern}:\n${output}`)));
  });
  return Object.assign(child, { prints });
}

export async function stopAll() {
  await Promise.all([...running].map((child) => child.kill() && once(child, "exit")));
  rmSync(scratch, { recursive: true });
}

/** @param {number} n */
async function freePorts(n) {
  const servers = Array.from({ length: n }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => /** @type {AddressInfo} */ (server.address()).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

/** One daemon with the stand-in for Kafka. @param {string[]} flags @returns {Promise<Target>} */
export async function startDev(...flags) {
  const [http, listen, broker] = await freePorts(3);
  const bootstrap = `127.0.0.1:${listen}`;
  async function restart() {
    const daemon = start("coordinatord", "dev", "--data-dir", join(scratch, `data-${http}`), "--http", `127.0.0.1:${http}`, "--listen", bootstrap,
      "--advertise-host", "127.0.0.1", "--broker-ports", `${broker}-${broker}`, ...flags);
    await daemon.prints(/BOOTSTRAP=/);
    return Number(daemon.pid);
  }
  return { url: `http://127.0.0.1:${http}/`, bootstrap, peers: [], pid: await restart(), restart };
}

/** Three daemons beside a real broker. A follower serves the page, so that group data takes the way through the leader. @returns {Promise<Target>} */
export async function startCluster() {
  const cluster = start("cluster", "--brokers", "1");
  const [, bootstrap] = await cluster.prints(/BOOTSTRAP=(\S+)\n/);
  const nodes = await Promise.all([1, 2, 3].map(async (id) => {
    const [, pid, url] = await cluster.prints(new RegExp(`node ${id}: process (\\d+),.* (http://[^,\\s]+),`));
    return { id, pid: Number(pid), url: `${url}/` };
  }));
  const own = nodes[await leaderAt(nodes[0].url) === 1 ? 1 : 0];
  /** Each daemon is brought back at most once, so its line in the output is the only one. */
  async function restart(node = own) {
    cluster.kill("SIGUSR1");
    node.pid = Number((await cluster.prints(new RegExp(`node ${node.id} is back: process (\\d+)\n`)))[1]);
  }
  return { url: own.url, bootstrap, peers: nodes.filter((node) => node !== own), pid: own.pid, restart };
}

/** The leader that a daemon knows, or 0. @param {string} url of its page @returns {Promise<number>} */
export const leaderAt = async (url) => (await (await fetch(`${url}v1/cluster`)).json()).leader_id;

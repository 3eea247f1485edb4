// The names of those who own partitions and key ranges in the group on the screen.

/** @import { Group, Member, Owner } from "./types.js" */

/** @type {Map<string | undefined, Member>} */
let members = new Map();

/** @param {Member[]} present */
export function noteMembers(present) {
  members = new Map(present.map((member) => [member.member_id, member]));
}

/**
 * A plain member has no worker id, and a free range has no owner. A member id of the classic protocol begins with the client id, but one
 * of the consumer protocol says nothing.
 * @param {Owner} owner
 */
export function ownerName({ worker, member_id }) {
  if (worker || !member_id) return worker || "nobody";
  const client = ownerClient({ member_id }) ?? "";
  return member_id.startsWith(client) ? member_id : `${client} (${member_id})`;
}

/** Only the users of workers know slots, leases and frontiers. All others are shown lanes and committed offsets. @param {Group} group */
export const hasWorkers = ({ shared, lanes }) => shared !== undefined && (!lanes || shared.workers.some((worker) => !worker.plain));

/** @param {Owner} owner */
export const ownerClient = (owner) => members.get(owner.member_id)?.client_id;

/** Kafka writes a host with a slash before it. @param {Owner} owner */
export const ownerHost = (owner) => members.get(owner.member_id)?.host.replace(/^\//, "");

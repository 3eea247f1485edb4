// The fields of the JSON API that the page reads. internal/ops/httpapi defines them.

/** A bigint where a number would lose digits. */
export type Int64 = number | bigint;

export interface Readiness { ready: boolean; reasons: string[] }
export interface Cluster { node_id: Int64; leader_id: Int64; term: Int64; nodes: ClusterNode[]; standalone?: boolean; quorum?: Quorum; commands?: Commands }
export interface Quorum { voters: number; available: number; majority: number; outlook: string }
export interface Commands { flags: string; need_login?: boolean }
export interface Kafka { cluster_id: string; reachable: boolean; brokers: number[]; error?: string; problem?: string }
export interface View { view: string; topic: string; factor: number; partitions: number; topic_partitions: number; grown: boolean; listed: boolean; serves: boolean; problem?: string; warnings?: string[] }
export interface ViewUse { view: string; readers: ({ group: string; members: number; subscribers?: number } & Lag)[]; readers_total: number; readers_error?: string; spread?: Spread; spread_error?: string }
export interface Spread { records: Int64[]; estimated?: boolean }
export interface Lag { lag_records?: Int64; lag_seconds?: number; lag_estimated?: boolean; lag_error?: string; parked_records?: Int64 }
export interface LagPoint { time: string; records?: Int64; seconds?: number }
export interface Home { home?: "daemon" | "kafka"; phase?: string; home_reason?: string }
export interface Scaling { phase: string; factor: number; target: number; paused: boolean; stopped: boolean; note?: string; kept?: string[] }
export interface GroupSummary extends Lag, Home { group: string; state: string; type: string; shared?: boolean; scaling?: Scaling; pause?: Pause }
export interface Attention { items: AttentionItem[]; omitted?: number; unknown?: string[] }
export interface AttentionItem { group: string; problem: string; detail: string; next: string }
export interface Stall extends Position { lo: number; hi: number; seconds: number; uncommitted?: boolean; unread?: string; last_record?: boolean }
export interface GroupsPage { offset: number; matching: number; total: number; states: Record<string, number>; next?: string; previous?: string }

export interface ClusterNode {
  id: Int64;
  raft: string;
  bootstrap: string;
  voter: boolean;
  down?: boolean;
  voteless?: boolean;
  refused?: string;
  brokers?: number[];
  draining?: boolean;
  data?: boolean;
  rack?: string;
}

export interface Group extends Lag, Home {
  group: string;
  shell_name?: string;
  state: string;
  scaling?: Scaling;
  pause?: Pause;
  protocol: string;
  generation: number;
  leader: string;
  members: Member[];
  offsets: Offset[];
  uncommitted?: Omit<Offset, "offset">[];
  lag_history?: LagPoint[];
  shared?: RangeGroup;
  lanes?: Lanes;
  parked?: ParkedKey[];
  stalls?: Stall[];
  consumer?: { assignment_epoch: number };
  streams?: StreamsGroup;
}

export interface ParkedKey extends Position {
  slot_hex: string;
  cause: string;
  since: string;
  revoking?: boolean;
  delivering?: boolean;
  waiting_records?: Int64;
  estimated?: boolean;
  lost_records: Int64;
  retention_seconds?: number;
  retention_note?: string;
  retry?: KeyRetry;
}

export interface Member {
  member_id: string;
  instance_id?: string;
  client_id: string;
  host: string;
  assignment: { topic: string; partitions: number[] | null }[];
  last_heard?: string;
  silent: boolean;
  reason?: string;
  consumer?: { protocol: string; regex?: string; target: Member["assignment"] };
  streams?: { epoch: number; process_id: string; endpoint?: string; tasks: Task[] };
}

export interface StreamsGroup { statuses: { name: string; detail: string }[]; warnings?: string[]; acceptable_recovery_lag: Int64 }

export interface Task {
  task: string;
  subtopology: string;
  partition: number;
  role: "active" | "standby" | "warm-up";
  state: "assigned" | "revoking" | "pending";
  offset?: Int64;
  end_offset?: Int64;
  lag?: Int64;
}

export interface Offset extends Lag { topic: string; partition: number; offset: Int64; metadata?: string; log_end?: Int64 }
export interface Lanes {
  mode: string;
  split_partitions: number;
  lanes: number;
  useful_consumers?: number;
  useful_reason?: string;
  notes?: string[];
  findings?: Finding[];
  probe?: Probe;
  order?: string;
  max_rate?: number;
  rate?: { served_per_second: number };
  retry_after?: Int64[];
  then_skip_to?: string;
}
export interface Pause { since: string; reason?: string; until?: string; waits_for?: string }
export interface KeyRetry { state: string; failures: number; retries: number; next?: string; withheld?: string }
export interface Probe { seconds: number; suspect?: Position }
export interface Position { topic: string; partition: number; offset: Int64 }
export interface Finding { kind: string; text: string }
export interface RangeGroup { workers: (Owner & { plain?: boolean })[]; partitions: Partition[]; read_amplification: number; notes?: string[] }
export interface Owner { worker?: string; member_id?: string }

export interface Partition extends Lag {
  topic: string;
  partition: number;
  low_watermark: Int64;
  high: Int64;
  low_since?: string;
  log_end?: Int64;
  lag?: Int64;
  frontier: { lo: number; offset: Int64 }[];
  ranges: KeyRange[];
}

export interface KeyRange extends Owner, Lag {
  lo: number;
  hi: number;
  lease?: Int64;
  state: "free" | "owned" | "draining" | "returning";
  offset: Int64;
  target?: string;
  reason?: string;
  lane?: number;
}

export interface Key {
  topic: string;
  partition: number;
  found_at?: Int64;
  also_in?: number[];
  not_found?: string;
  slot: number;
  range: KeyRange;
  frontier: Int64;
  lag?: Int64;
  parked?: boolean;
}

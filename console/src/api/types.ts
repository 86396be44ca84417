// The fields of the scheduler's JSON that the page reads. Package scheduler/admin describes them.

export type Id = string;
export type Time = string;
export type Hex = string;

export interface Info {
  member: string;
  release: string;
  flags: string;
  admin: boolean;
  browse: boolean;
  demo: boolean;
}

export type Severity = "critical" | "warning" | "info";

export interface Finding {
  code: string;
  severity: Severity;
  since: Time;
  subject: {
    kind: "cluster" | "host" | "store" | "scheduler" | "gateway" | "region" | "keyspace" | "user";
    id?: string;
  };
  text: string;
  command: string;
  /** The lost host whose finding explains this one. */
  part_of?: Finding["subject"];
}

export interface Findings {
  now: Time;
  healthy: boolean;
  summary: string;
  survives: { of: string; failures: number }[];
  findings: Finding[];
  omitted: number;
}

export interface Health {
  cluster_name?: string;
  backups?: { whole?: Backup; partial?: Backup };
}

export interface Load {
  requests: number;
  errors: number;
  read_bytes: number;
  written_bytes: number;
  p50_seconds: number | null;
  p99_seconds: number | null;
}

export interface Store {
  id: Id;
  address: string;
  release: string;
  labels: Record<string, string>;
  state: "up" | "silent" | "disconnected" | "stopping" | "unknown";
  leaving: boolean;
  staged: boolean;
  evicted: boolean;
  disk_full: boolean;
  disk_stalled?: boolean;
  link_broken?: boolean;
  capacity: number;
  available: number;
  used: number;
  leaders: number;
  regions: number;
  load: Load | null;
  age_seconds: number | null;
  note?: string;
}

export interface Figures {
  now: Time;
  cluster_id: Id;
  kind: "raw" | "transactional" | "undecided";
  regions: number;
  total: Load | null;
  stores: Store[];
}

export type History = { start: number; step: number } & Record<keyof Load, (number | null)[]>;

export interface HeatRow {
  start: Hex;
  cut?: boolean;
  region: Id;
  regions: number;
}

export interface Heat {
  start: number;
  step: number;
  rows: HeatRow[];
  unused_regions?: number;
  columns: (number[] | null)[];
}

export interface AuditEvent {
  id: Id;
  time: Time;
  kind: string;
  text: string;
  cause: "request" | "store" | "scheduler";
  request?: string;
  certificate?: string;
  user?: string;
  address?: string;
}

export interface Events {
  /** The oldest comes first. */
  events: AuditEvent[];
  /** More events follow in the direction of the request. */
  more: boolean;
  oldest: number;
}

export interface Setting {
  key: string;
  value: unknown;
  changed: boolean;
  default?: unknown;
  configured?: unknown;
  source?: string;
  place?: string;
}

export interface Host {
  name: string;
  zone?: string;
  schedulers: { name: string; state: "up" | "down" | "joining"; leader: boolean; release?: string }[];
  stores: { id: Id; state: "up" | "down"; replicas: number; release?: string }[];
  gateways: { address: string; state: GatewayState }[];
  single_process: boolean;
}

export interface Member {
  name: string;
  client_urls: string[] | null;
  health: boolean;
  release?: string;
}

export interface Peer {
  id: Id;
  store_id: Id;
  is_learner?: boolean;
}

export interface Region {
  id: Id;
  start_key: Hex;
  end_key: Hex;
  epoch: { conf_ver: number; version: number };
  peers: Peer[];
  leader?: Peer;
  approximate_bytes?: number;
  approximate_keys: number;
}

export interface Replica {
  store: Id;
  role: string;
  term: string;
  last_index: string;
  commit: string;
  applied: string;
  hibernating: boolean;
  error?: string;
}

export interface RegionRaft {
  replicas: Replica[];
}

export interface Operator {
  name: string;
  status: string;
  why?: string;
  began: Time;
  end_reason?: string;
  hitch?: string;
}

export interface Explanation {
  state: string[] | null;
  operators: Operator[] | null;
  verdicts: { by: string; text: string }[] | null;
}

export interface Keys {
  keys: { key: Hex; value: Hex; size: number; locked?: boolean; deadline?: Time; etcd?: EtcdKey }[];
  next?: Hex;
}

export interface KeyDetail {
  key: Hex;
  region: Id;
  value?: Hex;
  size: number;
  deadline?: Time;
  etcd?: EtcdKey;
  lock?: { kind: string; start_ts: string; time: Time; primary: Hex; ttl_ms: number };
  versions: {
    kind: string;
    start_ts: string;
    commit_ts: string;
    time: Time;
    value?: Hex;
    size: number;
    deadline?: Time;
  }[];
  more_versions: boolean;
}

export interface EtcdKey {
  create_revision: string;
  mod_revision: string;
  version: string;
  lease?: string;
}

export interface Count {
  count: number;
  /** The counting has stopped early. */
  more?: boolean;
}

export interface EtcdKeyspace {
  revision: string;
  compacted_revision: string;
  keys: Count;
  leases: Count;
  page: { id: string; ttl_seconds: number; keys: Count; revoked?: boolean }[];
  next?: string;
}

export interface PlanChange {
  kind: "join" | "drain" | "replace" | "relabel" | "replicas";
  store?: Id;
  new_store?: Id;
  labels?: Record<string, string>;
  replicas?: number;
}

export interface PlanWork {
  regions: number;
  replicas: number;
  bytes: number;
  seconds?: number;
}

export interface Tolerance {
  of: string;
  before: number;
  during: number;
  after: number;
}

export interface CommittedPlan {
  number: number;
  changes: PlanChange[];
  state: "running" | "paused" | "stopped" | "done" | "canceled";
  waits_for?: string;
  adapted?: string;
  began: Time;
  ended?: Time;
  moved: PlanWork;
  left: PlanWork;
}

export interface Plans {
  staged: PlanChange[] | null;
  committed?: CommittedPlan;
}

export interface PlanShare {
  regions: number;
  leaders: number;
  bytes: number;
}

export interface PlanPreview {
  changes: PlanChange[];
  stores: { id: Id; before: PlanShare; after: PlanShare }[];
  pairs: { from: Id; to: Id; replicas: number; bytes: number }[] | null;
  work: PlanWork;
  limited_by?: string;
  tolerance: Tolerance[];
  unsettled?: string[];
  fingerprint: string;
}

export interface Progress {
  bytes: number;
  total_bytes: number;
  bytes_per_second: number;
  seconds_left?: number;
}

export interface Transfer extends Progress {
  region_id: Id;
  from_store_id?: Id;
  to_store_id: Id;
  cause: string;
  stage: string;
  waits_for?: string;
  unmeasured?: boolean;
}

export interface Transfers {
  transfers: Transfer[];
  total: Progress & { replicas: number; waiting: number };
  notes: string[] | null;
}

export interface SlowRequest {
  time: Time;
  store: Id;
  region: Id;
  method: string;
  client: string;
  seconds: number;
  phases: { name: string; seconds: number }[];
  error?: string;
}

export interface Slow {
  threshold_seconds: number;
  requests: SlowRequest[];
  missing: { store: Id; why: string }[];
}

/** The start of a transaction, which also identifies it. */
interface Start {
  timestamp: Id;
  time: string;
}

export interface AwaitedLock {
  holder: Start;
  holder_waits_for: Id;
  store: Id;
  region: Id;
  waiting: number;
  waiters: { start: Start; seconds: number }[];
}

export interface LockWaits {
  waiting: number;
  locks: AwaitedLock[];
  omitted_locks: number;
  missing: Slow["missing"];
}

export interface Keyspace {
  id: Id;
  name: string;
  prefix?: Hex;
  /** Absent if a keyspace of API V2 has both kinds of keys. */
  kind?: "transactional" | "raw";
  state: "CREATING" | "ENABLED" | "DISABLED" | "ARCHIVED";
  drop_at?: string;
  config?: { api?: string };
  /** 0 means no limit. */
  quota: { bytes: number; requests: number };
  full: boolean;
  usage: {
    regions: number;
    bytes: number;
    reads_per_second: number;
    writes_per_second: number;
    bytes_read_per_second: number;
    bytes_written_per_second: number;
  };
}

export interface KeyspaceList {
  keyspaces: Keyspace[];
  /** The ranges of API V2 hold only keyspaces. */
  reserved?: boolean;
  unconfirmed_stores?: number[];
}

export interface Backup {
  id: string;
  time: Time;
  keys: number;
  bytes: number;
  keyspace?: string;
  restorable?: [Time, Time][];
  changes?: number;
  omitted_periods?: number;
}

export interface BackupList {
  whole: Backup[];
  partial: Backup[];
  checks?: BackupCheck[];
}

export interface Standby {
  role: "serving" | "demoted" | "standby" | "promoting";
  since?: Time;
  number?: number;
  rehearsal?: boolean;
  unchecked?: boolean;
  successor?: { number: number; cluster_id: string; copied: { time: Time } };
  yielded?: boolean;
  reached?: { time: Time };
  lag_seconds: number;
  ahead_seconds?: number;
  location?: string;
  loading?: boolean;
  source_demoted?: boolean;
  raw_keyspaces?: string[];
  follower?: StandbyFollower;
  idle_follower?: StandbyFollower & { location?: string; unused?: boolean };
}

export interface StandbyFollower {
  host?: string;
  silent_seconds: number;
  problem?: string;
}

export interface BackupCheck {
  location: string;
  host: string;
  time: Time;
  fault?: string;
}

export interface App {
  name: string;
  keyspace: string;
  permission: string;
  keyspace_state: string;
  etcd: boolean;
  endpoints: string[];
  unopened?: { gateway: string; error?: string }[];
}

/** A gateway is listed as unknown only once the findings report it as missing, so it counts as down. */
export type GatewayState = "up" | "down" | "stopped" | "unknown";

export interface Gateway {
  address: string;
  age_seconds: number;
  silent: boolean;
  state?: GatewayState;
  unreachable?: Finding["subject"][];
}

export interface Grant {
  user: string;
  right: "read" | "write" | "hold" | "backup";
  keyspace?: string;
  outside?: boolean;
}

export interface Certificate {
  user: string;
  serial: string;
  administrator: boolean;
  revoked: boolean;
  expires?: Time;
  last_seen: Time;
}

/** The scheduler sends neither the secret of a token nor its hash. */
export interface Token {
  serial: string;
  user: string;
  created: Time;
  expires?: Time;
  last_seen?: Time;
  state: "valid" | "replaced" | "expired" | "revoked";
}

export interface RevokedUser {
  user: string;
  until: Time;
  except_serial?: string;
  /** The name was new, so there was nothing to revoke. */
  precaution?: boolean;
}

export interface Access {
  enabled: boolean;
  tokens_enabled: boolean;
  grants: Grant[];
  revoked: string[];
  revoked_users: RevokedUser[];
  certificates: Certificate[];
  tokens: Token[];
}

/** The requests include those that have failed and those that were rejected. */
export type RequestCounts = Record<"per_second" | "last_hour", { requests: number; errors: number; rejected: number }>;

export interface UserUsage extends RequestCounts {
  user: string;
  last_served?: Time;
  last_rejected?: Time;
  rejected_because?: string;
}

export interface Usage {
  total: RequestCounts;
  users: UserUsage[];
  unreported_gateways?: number;
}

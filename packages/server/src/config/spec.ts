/**
 * The single definition of the configuration: each key with its type, range, default and description. Flags
 * (`--node-id`), variables (`KQUEUEY_NODE_ID`), YAML keys (`nodeId`), `--help` and the documentation are all derived
 * from this schema. `load.ts` parses values with it and validates combinations of keys.
 */
import * as z from "zod";
import { BACKUP_TO_FORM, parseBackupTo, parseRetain, RETAIN_FORM } from "./backup-syntax.ts";
import type { Address, AddressRange, NumberRange, Parsed, PeerConfig } from "./parse.ts";
import {
  parseAddress,
  parseBoolean,
  parseClientUrl,
  parseNumber,
  parsePeers,
  parseRanges,
  RANGES_FORM,
  rangeText,
} from "./parse.ts";
import {
  ACCOUNT_FORM,
  CLUSTER_ID_FORM,
  EDGES_FORM,
  parseAccount,
  parseClusterId,
  parseDirectory,
  parseEdges,
  parseFile,
  parseQueue,
  parseRegion,
  parseUrls,
  parseWord,
  parseZone,
  QUEUE_FORM,
  REGION_FORM,
  ZONE_FORM,
} from "./setting-syntax.ts";

/** The log levels, from least to most verbose. */
export type LogLevel = "silent" | "error" | "warn" | "info" | "debug";
/** `text` is human-readable. `json` writes one object per line, for log collectors. */
export type LogFormat = "text" | "json";
/** `aws` enforces the limits of Amazon SQS. `relaxed` allows as much as the engine supports. */
export type LimitsProfile = "aws" | "relaxed";
/** The authentication mode. `off`: no authentication. `all`: every request except health checks needs an access key. */
export type AuthMode = "off" | "all";

/** A node's effective configuration, validated and with all defaults filled in. */
export interface ServerConfig {
  /** 1 to 100 letters, digits, dots, hyphens, underscores; the same on every node, never changed. */
  readonly clusterId: string;
  /** 1 … 65,535, unique in the cluster. */
  readonly nodeId: number;
  /** Where clients connect: every API, health and metrics. */
  readonly clientListen: Address;
  /** The URL advertised to clients. Undefined if `clientListen` has port 0, which is known only after listening. */
  readonly clientUrl: string | undefined;
  /** Where the other nodes connect. */
  readonly peerListen: Address;
  /** Where `/healthz` and `/readyz` are also served, apart from the clients. */
  readonly probeListen?: Address | undefined;
  /** All members, including this node. */
  readonly peers: readonly PeerConfig[];
  /** The address that a joining node advertises to its peers. Defaults to `peerListen`. */
  readonly peerAddress: Address | undefined;
  /** Client addresses of a cluster that this node joins if its directory is empty. */
  readonly join: readonly string[] | undefined;
  /** The join token created by `kqueuey cluster invite`. */
  readonly token: string | undefined;
  /** The node's failure domain, such as a rack or a data centre. */
  readonly zone: string | undefined;
  readonly storageDirectory: string;
  /** Allows an empty directory to bootstrap a new cluster without confirmation from every peer that it is empty too. */
  readonly bootstrap: boolean;
  readonly logLevel: LogLevel;
  readonly logFormat: LogFormat;
  readonly limits: LimitsProfile;
  /** Undefined if the operator has not chosen a mode. That counts as off, but only on a loopback address. */
  readonly auth: AuthMode | undefined;
  /** The file with the access keys, required if `auth` is all. */
  readonly accessKeysFile: string | undefined;
  /** The file with the keys that encrypt access key secrets at rest. If undefined, the cluster generates one. */
  readonly sealingKeyFile: string | undefined;
  /** The queue that receives audit records. If undefined, they appear only in the log output. */
  readonly auditQueue: string | undefined;
  /** The directory with the client-facing certificate. If undefined, clients use plaintext. */
  readonly clientTlsDirectory: string | undefined;
  /** The directory with the certificates for mTLS between nodes. If undefined, peers use plaintext. */
  readonly peerTlsDirectory: string | undefined;
  /** `off` admits peers without a certificate, even if this node has one. */
  readonly peerAuth: "off" | undefined;
  /** Accepts plaintext connections as well on a client port that has a certificate. */
  readonly tlsOptional: boolean;
  /** The region in ARNs. */
  readonly sqsRegion: string;
  /** The account in ARNs and queue URLs: twelve digits. */
  readonly sqsAccount: string;
  /** Scheme and host of queue URLs. If undefined, they are taken from each request. */
  readonly sqsUrl: string | undefined;
  /** The proxies whose forwarding headers are trusted. */
  readonly trustedProxies: readonly AddressRange[];
  /** The origins whose web pages may call the node. */
  readonly allowedOrigins: readonly string[] | undefined;
  /** Whether an SQS request that uses a queue creates it. */
  readonly createQueuesOnUse: boolean;
  /** The file of declared queues and schedules. The node creates the missing ones before it becomes ready. */
  readonly declare?: string | undefined;
  /** The repository of automatic backups. If undefined, this node takes none. */
  readonly backupTo: string | undefined;
  readonly backupIntervalMs: number;
  readonly backupRetain: string;
  /** The number of child processes that serve client connections. Undefined means `auto`. */
  readonly edges?: number | "auto";
  /** Maximum number of concurrent client connections. */
  readonly connectionsMax: number;
  /** Maximum number of concurrently waiting long polls. */
  readonly waitingPollsMax: number;
  /** Maximum bytes proposed but not yet durable. Beyond it, callers are throttled. */
  readonly proposedBytesMax: number;
  readonly requestBodyBytesMax: number;
  /** How long a call waits for a leader or a response before it fails as unavailable. */
  readonly requestTimeoutMs: number;
  /** How long a stopping node keeps accepting connections from clients that have not yet noticed the shutdown. */
  readonly drainNoticeMs: number;
  /** The time limit of a graceful shutdown, including the notice period. */
  readonly drainTimeoutMs: number;
  /** The minimum election timeout. Each timeout is chosen at random between this and twice this value. */
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  /** How long a node may be down before its replicas move to other nodes. */
  readonly deadAfterMs: number;
  readonly walSegmentBytes: number;
  /** The size of the cache of recently sent bodies, which are served without a disk read. */
  readonly recentBodiesBytesMax: number;
}

/** The name of a configuration key, as used in YAML and error messages. */
export type ConfigKey = keyof ServerConfig;

/** The description of a configuration key, for help and documentation. */
export interface ConfigField {
  readonly key: ConfigKey;
  /** `--node-id` */
  readonly flag: string;
  /** `KQUEUEY_NODE_ID` */
  readonly variable: string;
  /** The placeholder in help, such as `<number>`. Undefined for a boolean flag. */
  readonly argument: string | undefined;
  /** The default, in a form that the key accepts. Undefined if there is none or it depends on other keys. */
  readonly fallback: string | undefined;
  /** Describes the valid values, as a phrase that completes "must be". */
  readonly form: string;
  readonly doc: string;
}

interface Meta {
  readonly argument: string | undefined;
  readonly fallback: string | undefined;
  readonly form: string;
  readonly doc: string;
}

const metas = z.registry<Meta>();

/** Creates the schema of one key, which parses with `parse` and carries the key's documentation. */
function key<T>(parse: (value: unknown) => Parsed<T>, meta: Meta): z.ZodType<T> {
  const schema = z.unknown().transform((value, context): T => {
    const parsed = parse(value);
    if (parsed.ok) return parsed.value;
    context.addIssue({ code: "custom", message: parsed.problem });
    return z.NEVER;
  });
  metas.add(schema, meta);
  return schema;
}

function numberKey(range: NumberRange, fallback: string, doc: string): z.ZodType<number> {
  return key((value) => parseNumber(value, range), numberMeta(range, fallback, doc));
}

/** Creates a numeric key whose default `load.ts` derives. */
function derivedKey(range: NumberRange, doc: string): z.ZodType<number | undefined> {
  const parse = optional((value) => parseNumber(value, range));
  return key(parse, numberMeta(range, undefined, doc));
}

function numberMeta(range: NumberRange, fallback: string | undefined, doc: string): Meta {
  const argument = range.kind === "count" ? "<number>" : `<${range.kind}>`;
  return { argument, fallback, form: rangeText(range), doc };
}

function optionalAddressKey(doc: string): z.ZodType<Address | undefined> {
  const parse = optional((value) => parseAddress(value, 1));
  return key(parse, { argument: "<host:port>", fallback: undefined, form: "host:port", doc });
}

function choiceKey<T extends string>(
  choices: readonly T[],
  fallback: T,
  doc: string,
): z.ZodType<T> {
  const form = `one of ${choices.join(", ")}`;
  const parse = (value: unknown): Parsed<T> => {
    const found = choices.find((choice) => choice === value);
    return found === undefined
      ? { ok: false, problem: `must be ${form}` }
      : { ok: true, value: found };
  };
  return key(parse, { argument: `<${choices.join("|")}>`, fallback, form, doc });
}

/** Wraps `parse` for a key that may be omitted. */
function optional<T>(
  parse: (value: unknown) => Parsed<T>,
): (value: unknown) => Parsed<T | undefined> {
  return (value) => (value === undefined ? { ok: true, value: undefined } : parse(value));
}

function parseAuth(value: unknown): Parsed<AuthMode> {
  if (value === "off" || value === "all") return { ok: true, value };
  return {
    ok: false,
    problem: "must be all (every API requires an access key) or off (no API does)",
  };
}

function parsePeerAuth(value: unknown): Parsed<"off"> {
  if (value === "off") return { ok: true, value };
  return { ok: false, problem: "must be off, or omitted so that peerTlsDirectory decides" };
}

const DRAIN: NumberRange = { kind: "ms", min: 0, max: 300_000 };
const KIB = 1_024;
const MIB = 1_024 * KIB;

const shape = {
  clusterId: key(parseClusterId, {
    argument: "<text>",
    fallback: "kqueuey",
    form: CLUSTER_ID_FORM,
    doc: "The cluster's name. It must be the same on every node and never change. Connections from nodes of another cluster are rejected.",
  }),
  nodeId: numberKey(
    { kind: "count", min: 1, max: 65_535 },
    "1",
    "This node's id. It must be unique in the cluster and never be reused for another machine's data.",
  ),
  clientListen: key((value) => parseAddress(value, 0), {
    argument: "<host:port>",
    fallback: "127.0.0.1:9324",
    form: "host:port; port 0 selects a free port",
    doc: "The listen address for clients: the SQS API, the native API, health checks and metrics.",
  }),
  clientUrl: key(optional(parseClientUrl), {
    argument: "<url>",
    fallback: undefined,
    form: "a URL with no path, such as http://10.0.0.1:9324",
    doc: "The URL that this node advertises to clients. Defaults to http:// or https:// and the client listen address.",
  }),
  peerListen: key((value) => parseAddress(value, 0), {
    argument: "<host:port>",
    fallback: "127.0.0.1:9325",
    form: "host:port",
    doc: "The listen address for connections from other nodes.",
  }),
  probeListen: optionalAddressKey(
    "An additional listen address that serves only /healthz and /readyz, without TLS. Probes on it do not wait behind the connections of clients.",
  ),
  peers: key(optional(parsePeers), {
    argument: "<list>",
    fallback: undefined,
    form: "a comma-separated list of id@host:peerPort, each optionally followed by =http://host:clientPort",
    doc: "All cluster members, including this node. If omitted, the node forms a single-node cluster.",
  }),
  peerAddress: optionalAddressKey(
    "The address that a joining node advertises to the other nodes. Defaults to the peer listen address.",
  ),
  join: key(optional(parseUrls), {
    argument: "<urls>",
    fallback: undefined,
    form: "a comma-separated list of the cluster's client URLs, such as http://10.0.0.1:9324",
    doc: "Join a running cluster, using a token from kqueuey cluster invite. The cluster supplies the cluster id, node id and peers. Ignored once the storage directory belongs to a cluster.",
  }),
  token: key(optional(parseWord), {
    argument: "<token>",
    fallback: undefined,
    form: "the token that kqueuey cluster invite prints",
    doc: "The join token. It is valid for one node.",
  }),
  zone: key(optional(parseZone), {
    argument: "<text>",
    fallback: undefined,
    form: ZONE_FORM,
    doc: "This node's failure domain, such as a rack or availability zone. Replicas are spread over the zones, and kqueuey cluster nodes warns if the cluster would not survive the loss of one zone.",
  }),
  storageDirectory: key(parseDirectory, {
    argument: "<path>",
    fallback: "./kqueuey-data",
    form: "the path of a directory",
    doc: "The directory for this node's write-ahead log and checkpoints. Only one process can use it at a time.",
  }),
  bootstrap: key(parseBoolean, {
    argument: undefined,
    fallback: "false",
    form: "true or false",
    doc: "Bootstrap a new cluster from an empty directory even if a minority of the peers is unreachable. Has no effect if a reachable peer has data. For a single node, it skips the check that no other cluster has a member at its peer address.",
  }),
  logLevel: choiceKey<LogLevel>(
    ["silent", "error", "warn", "info", "debug"],
    "info",
    "The verbosity of the log output.",
  ),
  logFormat: choiceKey<LogFormat>(
    ["text", "json"],
    "text",
    "The format of the log output: human-readable text, or one JSON object per line.",
  ),
  limits: choiceKey<LimitsProfile>(
    ["aws", "relaxed"],
    "aws",
    "The limits for SQS requests: those of Amazon SQS (aws), or the highest that the engine supports (relaxed). Use the same value on every node.",
  ),
  auth: key(optional(parseAuth), {
    argument: "<off|all>",
    fallback: undefined,
    form: "off or all",
    doc: "The authentication mode. It defaults to off on a loopback client address, and is required on any other unless the node's cluster is secured. all: every endpoint requires an access key except /healthz, /readyz, /join and the console's static files. Requests other than SQS and SNS send the key with HTTP Basic, so use TLS.",
  }),
  accessKeysFile: key(optional(parseFile), {
    argument: "<path>",
    fallback: undefined,
    form: 'the path of a YAML file with one key a line, such as "AKIDEXAMPLE: secret"',
    doc: "The file with the clients' access keys and, optionally, their rights. It is read at startup and on SIGHUP. Make it readable only by the node's user.",
  }),
  sealingKeyFile: key(optional(parseFile), {
    argument: "<path>",
    fallback: undefined,
    form: "the path of a file with a line of at least 32 characters",
    doc: "The key that encrypts the secrets of cluster-managed access keys on disk and in backups. Use the same file on every node; `openssl rand -base64 32` generates one. Without it, the cluster stores a generated key next to the encrypted secrets. The first line encrypts, and further lines can still decrypt. It is read at startup and on SIGHUP.",
  }),
  auditQueue: key(optional(parseQueue), {
    argument: "<queue>",
    fallback: undefined,
    form: QUEUE_FORM,
    doc: "A queue that receives a JSON audit record for every administrative action and every denied request, in addition to the log output. It is created if it does not exist.",
  }),
  clientTlsDirectory: key(optional(parseDirectory), {
    argument: "<path>",
    fallback: undefined,
    form: "the path of a directory with tls.crt and tls.key",
    doc: "Enables TLS (https) for clients. Renewed files are picked up within a minute, and on SIGHUP.",
  }),
  peerTlsDirectory: key(optional(parseDirectory), {
    argument: "<path>",
    fallback: undefined,
    form: "the path of a directory with tls.crt, tls.key and ca.crt",
    doc: "Enables mutual TLS between nodes. Each node needs a certificate for its name (node-1 and so on) signed by the CA in ca.crt. Set it on every node; kqueuey certs creates these directories.",
  }),
  peerAuth: key(optional(parsePeerAuth), {
    argument: "<off>",
    fallback: undefined,
    form: "off",
    doc: "Admit other nodes without a certificate, so that anyone who can reach the peer port can read and change all data. A node that requires access keys and has peers needs this or peerTlsDirectory, unless its peer address is loopback. With both, it uses TLS with the nodes that have a certificate, which lets a running cluster migrate to TLS.",
  }),
  tlsOptional: key(parseBoolean, {
    argument: undefined,
    fallback: "false",
    form: "true or false",
    doc: "Accept plaintext as well as TLS from clients. Use it only while migrating the clients of a running cluster to TLS.",
  }),
  sqsRegion: key(parseRegion, {
    argument: "<text>",
    fallback: "us-east-1",
    form: REGION_FORM,
    doc: "The region in queue ARNs. Signatures for any region are accepted.",
  }),
  sqsAccount: key(parseAccount, {
    argument: "<digits>",
    fallback: "000000000000",
    form: ACCOUNT_FORM,
    doc: "The account id in queue ARNs and URLs.",
  }),
  sqsUrl: key(optional(parseClientUrl), {
    argument: "<url>",
    fallback: undefined,
    form: "a URL with no path, such as https://queues.example.org",
    doc: "The scheme and host of the queue URLs returned to clients. By default they are taken from each request.",
  }),
  trustedProxies: key(parseRanges, {
    argument: "<list>",
    fallback: "127.0.0.0/8,::1",
    form: RANGES_FORM,
    doc: "The proxies whose Forwarded, X-Forwarded-Proto, X-Forwarded-Host, X-Forwarded-Port, X-Forwarded-Prefix and X-Forwarded-For headers are trusted for the client's URL and address. These headers are ignored from any other source.",
  }),
  allowedOrigins: key(optional(parseUrls), {
    argument: "<urls>",
    fallback: undefined,
    form: "a comma-separated list of origins, such as https://app.example.org",
    doc: "The origins whose web pages may call this node from a browser. By default only the node's own console may. SDKs and other programs are not affected.",
  }),
  createQueuesOnUse: key(parseBoolean, {
    argument: undefined,
    fallback: "false",
    form: "true or false",
    doc: "Create a queue with default attributes when an SQS client first requests its URL, sends to it or receives from it. A name ending in .fifo creates a FIFO queue.",
  }),
  declare: key(optional(parseFile), {
    argument: "<path>",
    fallback: undefined,
    form: "the path of a YAML file with queues and schedules, as for kqueuey apply",
    doc: "Create the queues, schedules and topics of this file that do not exist yet. Existing ones are never changed. The file is read at startup, and readiness waits up to a minute for their creation.",
  }),
  backupTo: key(optional(parseBackupTo), {
    argument: "<location>",
    fallback: undefined,
    form: BACKUP_TO_FORM,
    doc: "Take automatic backups to this shared folder or S3 bucket. Use the same value on every node.",
  }),
  backupIntervalMs: numberKey(
    { kind: "ms", min: 1_000, max: 86_400_000 },
    "1h",
    "The interval between automatic backups.",
  ),
  backupRetain: key(parseRetain, {
    argument: "<rule>",
    fallback: "48",
    form: RETAIN_FORM,
    doc: "How many backups to keep, or for how long.",
  }),
  edges: key(parseEdges, {
    argument: "<auto|number>",
    fallback: "auto",
    form: EDGES_FORM,
    doc: "The number of edge processes, which handle TLS, HTTP and signatures on further cores. auto starts one for every two cores, at most four. It starts none with fewer than four cores, with too little memory, on a loopback address, or if another node has the same host.",
  }),
  connectionsMax: derivedKey(
    { kind: "count", min: 1, max: 100_000 },
    "The maximum number of client connections. Defaults to 2000 or more, depending on memory and the open file limit.",
  ),
  waitingPollsMax: derivedKey(
    { kind: "count", min: 1, max: 1_000_000 },
    "The maximum number of receives that wait for a message and, separately, of calls that wait for a result. Further ones are throttled. Defaults to 10000 or more, depending on memory.",
  ),
  proposedBytesMax: numberKey(
    { kind: "bytes", min: 8 * MIB, max: 1_024 * MIB },
    "64MiB",
    "The maximum number of bytes proposed but not yet durable. Beyond it, callers are throttled.",
  ),
  requestBodyBytesMax: numberKey(
    { kind: "bytes", min: MIB, max: 64 * MIB },
    "8MiB",
    "The maximum size of a request body.",
  ),
  requestTimeoutMs: numberKey(
    { kind: "ms", min: 100, max: 300_000 },
    "10s",
    "How long a call waits for a leader or a response before it fails with a retryable error.",
  ),
  drainNoticeMs: derivedKey(
    DRAIN,
    "How long a stopping node keeps accepting connections after /readyz starts failing, so that load balancers can remove it first. Defaults to 3s, or 0 if the client address is loopback.",
  ),
  drainTimeoutMs: numberKey(
    DRAIN,
    "8s",
    "The time limit of a graceful shutdown, including the notice period. Docker kills the process after 10s and Kubernetes after 30s.",
  ),
  electionTimeoutMs: numberKey(
    { kind: "ms", min: 50, max: 60_000 },
    "600",
    "How long a node waits without hearing from the leader before it starts an election. Each timeout is chosen at random between this and twice this value.",
  ),
  heartbeatMs: numberKey(
    { kind: "ms", min: 5, max: 10_000 },
    "60",
    "The interval between a leader's heartbeats. An idle Raft group may extend it, up to a third of the election timeout.",
  ),
  deadAfterMs: numberKey(
    { kind: "ms", min: 5_000, max: 30 * 86_400_000 },
    "10m",
    "How long a node may be down before its replicas move to other nodes. It matters only in a cluster with more nodes than the replication factor. Choose more than a reboot takes, and use the same value on every node.",
  ),
  walSegmentBytes: numberKey(
    { kind: "bytes", min: 16 * MIB, max: 1_024 * MIB },
    "64MiB",
    "The size of a preallocated write-ahead log segment. It must be a multiple of 4KiB.",
  ),
  recentBodiesBytesMax: numberKey(
    { kind: "bytes", min: 0, max: 64 * 1_024 * MIB },
    "32MiB",
    "The size of the cache of recently sent bodies, which are served without a disk read. The queues that the node leads share it.",
  ),
} satisfies { readonly [K in ConfigKey]: z.ZodType };

const schema = z.object(shape);

function kebab(camel: string): string {
  return camel.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function isConfigKey(text: string): text is ConfigKey {
  return Object.hasOwn(shape, text);
}

/** `--node-id` for `nodeId`. */
function flagOf(configKey: ConfigKey): string {
  return `--${kebab(configKey)}`;
}

/** `KQUEUEY_NODE_ID` for `nodeId`. */
function variableOf(configKey: ConfigKey): string {
  return `KQUEUEY_${kebab(configKey).replaceAll("-", "_").toUpperCase()}`;
}

function fieldsOf(): readonly ConfigField[] {
  const fields: ConfigField[] = [];
  for (const [name, fieldSchema] of Object.entries(shape)) {
    const meta = metas.get(fieldSchema);
    if (!isConfigKey(name) || meta === undefined) continue;
    fields.push({ key: name, flag: flagOf(name), variable: variableOf(name), ...meta });
  }
  return fields;
}

/** Every key, in the order of the documentation. */
export const CONFIG_FIELDS: readonly ConfigField[] = fieldsOf();

/** A value that could not be parsed. */
export interface FieldProblem {
  readonly key: string;
  readonly problem: string;
}

type DerivedKey = "peers" | "drainNoticeMs" | "connectionsMax" | "waitingPollsMax";

/** The parsed values, before defaults and checks that depend on several keys are applied. */
export type RawConfig = Omit<ServerConfig, DerivedKey> & {
  readonly [Key in DerivedKey]: ServerConfig[Key] | undefined;
};

/** Parses raw strings or YAML values by key. The caller must fill in the defaults first. */
export function readFields(
  raw: Readonly<Record<string, unknown>>,
):
  | { readonly ok: true; readonly value: RawConfig }
  | { readonly ok: false; readonly problems: readonly FieldProblem[] } {
  const result = schema.safeParse(raw);
  if (result.success) return { ok: true, value: result.data };
  const problems = result.error.issues.map((issue) => ({
    key: String(issue.path[0]),
    problem: issue.message,
  }));
  return { ok: false, problems };
}

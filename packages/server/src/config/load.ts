/**
 * Merges flags, environment variables and the YAML file into one validated configuration. A flag overrides a variable,
 * a variable overrides the file, and the file overrides the default. All problems are reported together, each with its
 * key and the expected value, because starting with a misread configuration is worse than not starting.
 */
import { KQueueyError } from "@kqueuey/contract";
import { parse as parseYaml } from "yaml";
import { descriptorsMax } from "../host/descriptors.ts";
import { memoryLimits } from "../host/memory.ts";
import { readAccessKeys } from "./access-keys.ts";
import { defaultClientLimits } from "./client-limits.ts";
import { expandHome } from "./home-path.ts";
import type { Address, PeerConfig } from "./parse.ts";
import { formatAddress, isLoopback, isWildcard, parseClientUrl } from "./parse.ts";
import { describeMissingPeerAuth, lacksPeerAuth } from "./peer-auth-choice.ts";
import { similarName } from "./similar-name.ts";
import type { ConfigField, ConfigKey, RawConfig, ServerConfig } from "./spec.ts";
import { CONFIG_FIELDS, readFields } from "./spec.ts";

/** The sources of configuration values. */
export interface ConfigSources {
  /** Flag values by key (`nodeId`), as the command line parser gives them; `config` is the YAML file's path. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Reads a file as UTF-8. Throws on failure. */
  readonly readFile: (path: string) => string;
}

/** Which source an effective value came from. */
export type ConfigOrigin = "flag" | "variable" | "file" | "default";

/** A configuration and where each value came from. */
export interface LoadedConfig {
  readonly config: ServerConfig;
  readonly origins: Readonly<Record<ConfigKey, ConfigOrigin>>;
}

/** The variable that names the YAML file, as `--config` does. */
const FILE_VARIABLE = "KQUEUEY_CONFIG";

/**
 * Matches the variables that Kubernetes injects for a Service whose name starts with kqueuey (such as
 * `kqueuey-client`): its host, its ports by number and name, and the Docker link equivalents. No configuration key has
 * such a name.
 */
const SERVICE_VARIABLE =
  /^KQUEUEY_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$/;

/** Variables of the CLI. They are ignored, because users often start nodes from the same shell. */
const CLIENT_VARIABLES = [
  "KQUEUEY_ENDPOINT",
  "KQUEUEY_ACCESS_KEY",
  "KQUEUEY_CONTEXT",
  "KQUEUEY_CONTEXTS",
  "KQUEUEY_OUTBOX_DATABASE",
];

/** Returns whether a variable with the KQUEUEY_ prefix is not meant as node configuration. */
function isForeignVariable(name: string, value: string): boolean {
  if (CLIENT_VARIABLES.includes(name) || name === FILE_VARIABLE) return true;
  // Kubernetes sets KQUEUEY_CLIENT_PORT to a URL. A plain number was set by a user and is reported as an unknown
  // variable.
  if (name.endsWith("_PORT") && /^(tcp|udp|sctp):/.test(value)) return true;
  return SERVICE_VARIABLE.test(name);
}

/**
 * Loads and validates the configuration.
 * @throws KQueueyError CONFIG_INVALID, naming every invalid key and its expected value.
 */
export function loadConfig(sources: ConfigSources): LoadedConfig {
  const problems: string[] = [];
  const layers = [flagLayer(sources, problems), variableLayer(sources, problems)];
  layers.push(fileLayer(sources, problems));
  const raw: Record<string, unknown> = {};
  const origins: Partial<Record<ConfigKey, ConfigOrigin>> = {};
  const from = new Map<string, string>();
  for (const field of CONFIG_FIELDS) {
    const layer = layers.find((candidate) => candidate.values.has(field.key));
    const value = layer === undefined ? field.fallback : layer.values.get(field.key);
    const isPath = field.argument === "<path>" && typeof value === "string";
    raw[field.key] = isPath ? expandHome(value, sources.env) : value;
    origins[field.key] = layer === undefined ? "default" : layer.origin;
    from.set(field.key, layer === undefined ? "default" : layer.nameOf(field));
  }
  const read = readFields(raw);
  if (!read.ok) {
    for (const { key, problem } of read.problems) {
      const hint = needsQuotes(raw, key)
        ? "; YAML reads this as a number, so put it in quotes"
        : "";
      problems.push(`${describeKey(key, from)} ${problem}, not ${formatValue(raw[key])}${hint}`);
    }
    throw invalid(problems);
  }
  if (problems.length > 0) throw invalid(problems);
  const config = complete(read.value, origins, problems);
  checkCombinations(config, sources.readFile, problems);
  if (problems.length > 0) throw invalid(problems);
  return { config, origins: completeOrigins(origins) };
}

/**
 * Whether a value that YAML read as a number would be valid as text. It is not converted, because the number may have
 * lost digits: `1.10` and `007` arrive as 1.1 and 7.
 */
function needsQuotes(raw: Readonly<Record<string, unknown>>, key: string): boolean {
  if (typeof raw[key] !== "number") return false;
  const quoted = readFields({ ...raw, [key]: String(raw[key]) });
  return quoted.ok || quoted.problems.every((problem) => problem.key !== key);
}

function completeOrigins(
  origins: Partial<Record<ConfigKey, ConfigOrigin>>,
): Readonly<Record<ConfigKey, ConfigOrigin>> {
  const all = Object.fromEntries(CONFIG_FIELDS.map((field) => [field.key, origins[field.key]]));
  return all as Record<ConfigKey, ConfigOrigin>;
}

interface Layer {
  readonly origin: ConfigOrigin;
  readonly values: ReadonlyMap<string, unknown>;
  /** Returns the name under which the user finds the value in this source. */
  readonly nameOf: (field: ConfigField) => string;
}

function flagLayer(sources: ConfigSources, problems: string[]): Layer {
  const values = new Map<string, unknown>();
  for (const [key, value] of Object.entries(sources.flags)) {
    if (value === undefined || key === "config") continue;
    if (CONFIG_FIELDS.some((field) => field.key === key)) values.set(key, value);
    else problems.push(unknownKey(key, "flag", (field) => field.key));
  }
  return { origin: "flag", values, nameOf: (field) => field.flag };
}

function variableLayer(sources: ConfigSources, problems: string[]): Layer {
  const values = new Map<string, unknown>();
  for (const [name, value] of Object.entries(sources.env)) {
    if (value === undefined || !name.startsWith("KQUEUEY_")) continue;
    if (isForeignVariable(name, value)) continue;
    const field = CONFIG_FIELDS.find((candidate) => candidate.variable === name);
    if (field === undefined) {
      problems.push(unknownKey(name, "variable", (candidate) => candidate.variable));
    } else values.set(field.key, value);
  }
  return { origin: "variable", values, nameOf: (field) => field.variable };
}

function fileLayer(sources: ConfigSources, problems: string[]): Layer {
  const values = new Map<string, unknown>();
  const path = sources.flags["config"] ?? sources.env[FILE_VARIABLE];
  const layer: Layer = { origin: "file", values, nameOf: (field) => `${field.key} in ${path}` };
  if (path === undefined) return layer;
  if (typeof path !== "string" || path === "") {
    problems.push("config (--config) must be the path of a YAML file");
    return layer;
  }
  const parsed = readYaml(sources, expandHome(path, sources.env), problems);
  if (parsed === undefined || parsed === null) return layer;
  if (typeof parsed !== "object" || Array.isArray(parsed)) {
    problems.push(`config (--config): ${path} must contain keys and values, such as "nodeId: 1"`);
    return layer;
  }
  for (const [key, value] of Object.entries(parsed)) {
    if (CONFIG_FIELDS.some((field) => field.key === key)) values.set(key, value);
    else problems.push(unknownKey(key, `key in ${path}`, (field) => field.key));
  }
  return layer;
}

function readYaml(sources: ConfigSources, path: string, problems: string[]): unknown {
  let text: string;
  try {
    text = sources.readFile(path);
  } catch (error) {
    problems.push(`config (--config): ${path} could not be read: ${messageOf(error)}`);
    return undefined;
  }
  try {
    return parseYaml(text);
  } catch (error) {
    problems.push(`config (--config): ${path} is not valid YAML: ${messageOf(error)}`);
    return undefined;
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message.split("\n", 1).join("") : String(error);
}

function unknownKey(key: string, kind: string, nameOf: (field: ConfigField) => string): string {
  const similar = similarName(key, CONFIG_FIELDS.map(nameOf));
  const hint =
    similar === undefined
      ? "see kqueuey serve --help for the valid keys"
      : `did you mean ${similar}?`;
  return `${key} is an unknown ${kind}; ${hint}`;
}

function describeKey(key: string, from: ReadonlyMap<string, string>): string {
  const source = from.get(key);
  return source === undefined || source === "default" || source === key
    ? key
    : `${key} (${source})`;
}

function formatValue(value: unknown): string {
  const text = value === undefined ? "nothing" : JSON.stringify(value);
  return text.length > 100 ? `${text.slice(0, 100)}…` : text;
}

function invalid(problems: readonly string[]): KQueueyError {
  const [first = ""] = problems;
  const message =
    problems.length === 1 ? first : `${problems.length} problems:\n  ${problems.join("\n  ")}`;
  return new KQueueyError("CONFIG_INVALID", message, { details: { problems: problems.length } });
}

/** The default of `drainNoticeMs`. Kubernetes takes a second or two to stop routing traffic to a stopping pod. */
const DRAIN_NOTICE_MS = 3_000;

/** Fills in the defaults that depend on other keys. */
function complete(
  raw: RawConfig,
  origins: Partial<Record<ConfigKey, ConfigOrigin>>,
  problems: string[],
): ServerConfig {
  const peers = raw.peers ?? [
    {
      id: raw.nodeId,
      peerAddress: dialable(raw.peerListen),
      clientUrl: undefined,
    },
  ];
  if (raw.peers !== undefined && origins.nodeId === "default") {
    problems.push("nodeId is required when peers is set: use this node's id from that list");
  }
  if (raw.peers !== undefined && raw.peers.length > 1 && origins.clusterId === "default") {
    problems.push("clusterId is required when peers is set: use the same name on every node");
  }
  const own = peers.find((peer) => peer.id === raw.nodeId);
  const clientUrl = ownClientUrl(raw, peers, own, problems);
  const withUrl = peers.map((peer) => (peer === own ? { ...peer, clientUrl } : peer));
  // A loopback address has no load balancer in front of it that needs to be notified.
  const noticeMs = isLoopback(raw.clientListen.host) ? 0 : DRAIN_NOTICE_MS;
  const drainNoticeMs = raw.drainNoticeMs ?? Math.min(noticeMs, raw.drainTimeoutMs);
  const limits = defaultClientLimits(memoryLimits(), descriptorsMax());
  const { connectionsMax = limits.connectionsMax, waitingPollsMax = limits.waitingPollsMax } = raw;
  return { ...raw, clientUrl, peers: withUrl, drainNoticeMs, connectionsMax, waitingPollsMax };
}

function ownClientUrl(
  raw: RawConfig,
  peers: readonly PeerConfig[],
  own: PeerConfig | undefined,
  problems: string[],
): string | undefined {
  const listed = own?.clientUrl;
  if (raw.clientUrl !== undefined && listed !== undefined && raw.clientUrl !== listed) {
    problems.push(
      `clientUrl is ${raw.clientUrl}, but peers lists ${listed} for node ${raw.nodeId}; make them equal or remove one`,
    );
  }
  const given = raw.clientUrl ?? listed;
  if (given !== undefined) return given;
  if (isWildcard(raw.clientListen.host) && peers.length > 1) {
    problems.push(
      `clientUrl is required when clientListen is ${formatAddress(raw.clientListen)}: set it to the URL at which clients reach this node`,
    );
  }
  if (raw.clientListen.port === 0) return undefined;
  const scheme = clientSchemeOf(raw);
  const derived = parseClientUrl(`${scheme}://${formatAddress(dialable(raw.clientListen))}`);
  if (derived.ok) return derived.value;
  problems.push(
    `clientUrl is required when clientListen is ${formatAddress(raw.clientListen)}: that host is not valid in a URL`,
  );
  return undefined;
}

/**
 * Returns the URL scheme that works for all clients. With `tlsOptional` the scheme is http, because some clients may
 * not trust the CA yet.
 */
export function clientSchemeOf({
  clientTlsDirectory,
  tlsOptional,
}: Pick<ServerConfig, "clientTlsDirectory" | "tlsOptional">): "http" | "https" {
  return clientTlsDirectory === undefined || tlsOptional ? "http" : "https";
}

function dialable(address: Address): Address {
  return isWildcard(address.host) ? { host: "127.0.0.1", port: address.port } : address;
}

/** More voters would slow down every write and add little fault tolerance. */
const PEERS_MAX = 15;

function checkCombinations(
  config: ServerConfig,
  readFile: ConfigSources["readFile"],
  problems: string[],
): void {
  checkPeers(config, problems);
  if (config.drainNoticeMs > config.drainTimeoutMs) {
    problems.push(
      `drainNoticeMs is ${config.drainNoticeMs}; it must be no more than drainTimeoutMs, ${config.drainTimeoutMs}`,
    );
  }
  checkAccessKeys(config, readFile, problems);
  const hasPeers = config.peers.length > 1 || config.join !== undefined;
  if (config.auth === "all" && hasPeers && lacksPeerAuth(config)) {
    problems.push(describeMissingPeerAuth(config));
  }
  if (addressesConflict(config.clientListen, config.peerListen)) {
    problems.push(
      `peerListen is ${formatAddress(config.peerListen)}, the same as clientListen; give it a port of its own`,
    );
  }
  const { probeListen } = config;
  for (const other of ["clientListen", "peerListen"] as const) {
    if (probeListen === undefined || !addressesConflict(probeListen, config[other])) continue;
    problems.push(
      `probeListen is ${formatAddress(probeListen)}, the same as ${other}; give it a port of its own`,
    );
  }
  if (config.electionTimeoutMs < 5 * config.heartbeatMs) {
    problems.push(
      `electionTimeoutMs is ${config.electionTimeoutMs} with heartbeatMs ${config.heartbeatMs}; ` +
        `it must be at least five heartbeats, ${5 * config.heartbeatMs}`,
    );
  }
  if (config.proposedBytesMax < 2 * config.requestBodyBytesMax) {
    problems.push(
      `proposedBytesMax is ${config.proposedBytesMax} with requestBodyBytesMax ` +
        `${config.requestBodyBytesMax}; it must hold at least two requests, ${2 * config.requestBodyBytesMax}`,
    );
  }
  if (config.walSegmentBytes % 4_096 !== 0) {
    problems.push(`walSegmentBytes is ${config.walSegmentBytes}; it must be a multiple of 4096`);
  }
  if (config.walSegmentBytes < 2 * config.requestBodyBytesMax) {
    problems.push(
      `walSegmentBytes is ${config.walSegmentBytes} with requestBodyBytesMax ` +
        `${config.requestBodyBytesMax}; it must hold at least two requests, ${2 * config.requestBodyBytesMax}`,
    );
  }
}

function checkAccessKeys(
  config: ServerConfig,
  readFile: ConfigSources["readFile"],
  problems: string[],
): void {
  const { auth, accessKeysFile } = config;
  if (accessKeysFile === undefined) {
    if (auth === "all") problems.push("accessKeysFile is required when auth is all");
    return;
  }
  // With auth off the access keys would protect nothing, although the operator evidently expects them to.
  if (auth !== "all") {
    problems.push(
      "accessKeysFile is set but auth is off; set auth to all, or remove accessKeysFile",
    );
    return;
  }
  try {
    const keys = readAccessKeys(accessKeysFile, readFile);
    if (keys.size === 0) problems.push(`accessKeysFile ${accessKeysFile} has no keys`);
  } catch (error) {
    problems.push(messageOf(error));
  }
}

function checkPeers(config: ServerConfig, problems: string[]): void {
  const { peers } = config;
  if (!peers.some((peer) => peer.id === config.nodeId)) {
    const ids = peers.map((peer) => peer.id).join(", ");
    problems.push(
      `peers does not include this node (${config.nodeId}); it has ${ids}. Add it, or correct nodeId`,
    );
  }
  if (peers.length > PEERS_MAX) {
    problems.push(`peers has ${peers.length} members; at most ${PEERS_MAX} can vote`);
  }
  for (const [index, peer] of peers.entries()) {
    for (const other of peers.slice(0, index)) {
      if (peer.id === other.id) problems.push(`peers has the id ${peer.id} twice; ids must differ`);
      const address = formatAddress(peer.peerAddress);
      if (address === formatAddress(other.peerAddress)) {
        problems.push(`peers has the address ${address} for nodes ${other.id} and ${peer.id}`);
      }
      if (peer.clientUrl !== undefined && peer.clientUrl === other.clientUrl) {
        problems.push(`peers has ${peer.clientUrl} for nodes ${other.id} and ${peer.id}`);
      }
    }
  }
}

function addressesConflict(a: Address, b: Address): boolean {
  if (a.port === 0 || a.port !== b.port) return false;
  return a.host === b.host || isWildcard(a.host) || isWildcard(b.host);
}

/**
 * Checks that nodes on one machine do not share an id, address or storage directory. Directories are compared as
 * strings, so pass absolute paths.
 * @throws KQueueyError CONFIG_INVALID, naming each conflict.
 */
export function checkSharedHost(configs: readonly ServerConfig[]): void {
  const problems: string[] = [];
  for (const [index, config] of configs.entries()) {
    for (const other of configs.slice(0, index)) {
      const both = `nodes ${other.nodeId} and ${config.nodeId}`;
      if (config.nodeId === other.nodeId) problems.push(`nodeId ${config.nodeId} is used twice`);
      if (config.storageDirectory === other.storageDirectory) {
        problems.push(`storageDirectory ${config.storageDirectory} is used by both ${both}`);
      }
      for (const mine of [config.clientListen, config.peerListen]) {
        for (const theirs of [other.clientListen, other.peerListen]) {
          if (addressesConflict(mine, theirs))
            problems.push(`${formatAddress(mine)} is used by both ${both}`);
        }
      }
    }
  }
  if (problems.length > 0) throw invalid(problems);
}

/**
 * The joining node's side of joining a running cluster. Before the node starts, it presents its join token and receives
 * its node id and the member list. The response is stored in the data directory as `joined.json`. From then on that
 * file determines the node's identity, and the join flags are ignored.
 */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { lastReleaseOf } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import * as z from "zod";
import { formatAddress, isWildcard, type PeerConfig, parseAddress } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import { configInvalid } from "../config/startup-errors.ts";
import { readSmallFile, writeSmallFile } from "../host/small-files.ts";
import type { JoinResponse } from "./admissions.ts";
import { hasIdentity } from "./founding-check.ts";
import {
  type HttpResponse,
  isCertificateError,
  ownAuthorities,
  type RequestOptions,
  requestJson,
} from "./join-http.ts";
import { preflight } from "./join-preflight.ts";

const FILE = "joined.json";
/** How long to keep retrying, for example while the cluster elects a leader. */
const JOIN_TIMEOUT_MS = 30_000;
const RETRY_MS = 300;

interface JoinRecord {
  /** A random id of this data directory, by which the cluster recognises a retry. */
  readonly directory: string;
  /** The client and peer addresses on which the node listened when it joined. */
  readonly clientListen?: string | undefined;
  readonly peerListen?: string | undefined;
  /** The cluster's response. Undefined until the join has been accepted. */
  readonly welcome?: JoinResponse | undefined;
}

interface JoinOptions extends RequestOptions {
  /** False for a secured cluster, which shows its feature level only to an access key. */
  readonly checksLevel: boolean;
}

const welcomeSchema: z.ZodType<JoinResponse> = z.object({
  clusterId: z.string(),
  nodeId: z.number().int(),
  members: z.array(z.object({ id: z.number().int(), peerAddress: z.string() })),
});
const joinRecordSchema: z.ZodType<JoinRecord> = z.object({
  directory: z.string(),
  clientListen: z.string().optional(),
  peerListen: z.string().optional(),
  welcome: welcomeSchema.optional(),
});

/**
 * Returns the node id and listen addresses stored in a directory that joined a cluster, or undefined for any other
 * directory.
 */
export function readJoinedNode(
  directory: string,
):
  | { readonly nodeId: number; readonly clientListen: string; readonly peerListen: string }
  | undefined {
  const path = join(directory, FILE);
  const { welcome, clientListen, peerListen } = read(path) ?? {};
  if (welcome === undefined || clientListen === undefined || peerListen === undefined) {
    return undefined;
  }
  return { nodeId: welcome.nodeId, clientListen, peerListen };
}

/**
 * Joins the cluster if necessary and returns the resulting configuration. Returns undefined if the node neither joins
 * now nor joined earlier.
 */
export async function joinCluster(config: ServerConfig): Promise<ServerConfig | undefined> {
  const path = join(config.storageDirectory, FILE);
  const known = read(path);
  if (known?.welcome !== undefined) return configFor(config, known.welcome);
  if (hasIdentity(config.storageDirectory)) return undefined;
  const { token } = config;
  if (config.join === undefined) {
    if (token === undefined || config.peers.length > 1) return undefined;
    throw configInvalid(
      "join is required with token: without it, the node would bootstrap a new cluster instead of joining one",
    );
  }
  if (token === undefined)
    throw configInvalid("token is required with join: create one with kqueuey cluster invite");
  const address = config.peerAddress ?? config.peerListen;
  if (isWildcard(address.host)) {
    const listens = formatAddress(config.peerListen);
    throw configInvalid(
      `peerAddress is required when peerListen is ${listens}: set it to the address at which the other nodes reach this one`,
    );
  }
  const security = await preflight(config);
  const directory = known?.directory ?? randomBytes(12).toString("hex");
  const draft = {
    directory,
    clientListen: formatAddress(config.clientListen),
    peerListen: formatAddress(config.peerListen),
  };
  write(path, draft);
  const welcome = await requestJoin(config.join, {
    body: JSON.stringify({
      token,
      directory,
      peerAddress: formatAddress(address),
      security,
      level: LEVEL_MAX,
    }),
    authorities: ownAuthorities(config),
    timeoutMs: JOIN_TIMEOUT_MS,
    checksLevel: config.auth !== "all" && config.sealingKeyFile === undefined,
  });
  write(path, { ...draft, welcome });
  return configFor(config, welcome);
}

function configFor(
  config: ServerConfig,
  { clusterId, nodeId, members }: JoinResponse,
): ServerConfig {
  const own = config.peerAddress ?? config.peerListen;
  const peers = members.flatMap(({ id, peerAddress }): PeerConfig[] => {
    const parsed = parseAddress(peerAddress, 1);
    if (id === nodeId) {
      const address = isWildcard(own.host) && parsed.ok ? parsed.value : own;
      return [{ id, peerAddress: address, clientUrl: config.clientUrl }];
    }
    return parsed.ok ? [{ id, peerAddress: parsed.value, clientUrl: undefined }] : [];
  });
  return { ...config, clusterId, nodeId, peers };
}

async function requestJoin(urls: readonly string[], request: JoinOptions): Promise<JoinResponse> {
  const untilMs = performance.now() + JOIN_TIMEOUT_MS;
  const tried = new Set<string>();
  const untrusted = new Set<string>();
  let candidates = urls;
  for (let at = 0; ; at++) {
    const url = candidates[at % candidates.length] ?? "";
    const result = await post(new URL("/join", url), request);
    if (result.kind === "welcome") return result.welcome;
    if (result.kind === "rejected") throw joinFailed(url, result.why, result.code);
    tried.add(url);
    // Only the leader admits nodes, and other nodes redirect to it. Keep the configured URLs as well, because the
    // leader may be down by the time it is contacted.
    const { leader, why } = result;
    if (result.isUntrusted === true) untrusted.add(url);
    if (urls.every((each) => untrusted.has(each))) throw joinFailed(url, why, "CONFIG_INVALID");
    candidates = leader === undefined ? urls : [leader, ...urls];
    if (performance.now() > untilMs) {
      // One unresponsive address can use up the whole timeout, so the addresses not yet tried still get one attempt.
      candidates = candidates.filter((each) => !tried.has(each));
      if (candidates.length === 0) throw joinFailed(url, why, "UNAVAILABLE");
      at = -1;
    } else if (leader === undefined) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    else at = -1;
  }
}

type FailureCode = "CONFIG_INVALID" | "UNAVAILABLE";

function joinFailed(url: string, why: string, code: FailureCode): KQueueyError {
  return new KQueueyError(code, `could not join the cluster through ${url}: ${why}`);
}

/** Retryable statuses: another node is the leader, or the cluster or a proxy is overloaded or unavailable. */
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([421, 429, 502, 503, 504]);

/** The statuses with which the cluster rejects the node's token or settings. Starting it again would not help. */
const MISCONFIGURED_STATUSES: ReadonlySet<number> = new Set([400, 403]);

type JoinResult =
  | { readonly kind: "welcome"; readonly welcome: JoinResponse }
  | { readonly kind: "rejected"; readonly why: string; readonly code: FailureCode }
  | {
      readonly kind: "retry";
      readonly why: string;
      readonly leader: string | undefined;
      readonly isUntrusted?: boolean;
    };

async function post(url: URL, request: JoinOptions): Promise<JoinResult> {
  let response: HttpResponse;
  try {
    const why = request.checksLevel ? await whyTooOld(url, request) : undefined;
    if (why !== undefined) return { kind: "rejected", why, code: "CONFIG_INVALID" };
    response = await requestJson(url, request);
  } catch (error) {
    const isUntrusted = isCertificateError(error);
    const why = isUntrusted
      ? `its TLS certificate failed verification (${String(error)}): use an address that the certificate names, and put the cluster's ca.crt in the directory of --client-tls-directory`
      : `it is unreachable (${String(error)})`;
    return { kind: "retry", why, leader: undefined, isUntrusted };
  }
  const { status, text } = response;
  const parsedBody = parse(text);
  if (status === 200) {
    const welcome = welcomeSchema.safeParse(parsedBody);
    if (welcome.success) return { kind: "welcome", welcome: welcome.data };
  }
  const { message = text.trim(), leader } = errorSchema.safeParse(parsedBody).data ?? {};
  // The token is a secret, so a request that was sent over TLS is never repeated in plaintext.
  const isDowngrade = url.protocol === "https:" && leader?.startsWith("https:") === false;
  return RETRYABLE_STATUSES.has(status)
    ? { kind: "retry", why: message, leader: isDowngrade ? undefined : leader }
    : {
        kind: "rejected",
        why: message,
        code: MISCONFIGURED_STATUSES.has(status) ? "CONFIG_INVALID" : "UNAVAILABLE",
      };
}

/**
 * Returns advice if the cluster reports a feature level that this node does not serve. Such a cluster would admit the
 * node, and could then be left with a member that does not replicate.
 */
async function whyTooOld(url: URL, request: RequestOptions): Promise<string | undefined> {
  const { text } = await requestJson(new URL("/members", url), { ...request, body: null });
  const level = z.object({ level: z.number() }).safeParse(parse(text)).data?.level;
  if (level === undefined || level >= LEVEL_MIN) return undefined;
  return `it is at feature level ${level}, and this release needs level ${LEVEL_MIN}: first stop all its nodes and start them on this release, or do a rolling upgrade to ${lastReleaseOf(LEVEL_MIN)} and run kqueuey cluster upgrade. The node has not joined, and the token is still valid`;
}

const errorSchema: z.ZodType<{
  readonly message?: string | undefined;
  readonly leader?: string | undefined;
}> = z.object({ message: z.string().optional(), leader: z.string().optional() });

/** Returns undefined if the file does not exist. */
function read(path: string): JoinRecord | undefined {
  const text = readSmallFile(path);
  if (text === undefined) return undefined;
  const result = joinRecordSchema.safeParse(parse(text));
  if (result.success) return result.data;
  throw configInvalid(`${path} is corrupt: empty the directory and join with a new token`);
}

function write(path: string, record: JoinRecord): void {
  writeSmallFile(path, `${JSON.stringify(record, undefined, 2)}\n`);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

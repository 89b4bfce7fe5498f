/** Streams a backup of a running cluster from one of its nodes, and fails over to another node if the stream breaks. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterStatus } from "@kqueuey/client";
import { KQueueyError, NODE_HEADER } from "@kqueuey/contract";
import { type ClusterOptions, withClient } from "../cluster/cluster-command.ts";
import { NodeHttp, type NodeRequest, NoResponse } from "../cluster/node-http.ts";
import type { CliContext } from "../environment.ts";

/** How many streams are started before the backup fails. */
const ATTEMPTS_MAX = 6;
const RETRY_DELAY_MS = 2_000;
/** How long to wait while the nodes are busy serving other backups. */
const BUSY_MS_MAX = 3_600_000;
/** The HTTP status of a node that is already serving a backup. */
const BUSY_STATUS = 429;
/**
 * Timeout for telling the cluster that a backup has finished. After a timeout, the cluster reports the previous backup
 * as its latest until the next backup is recorded.
 */
const RECORD_TIMEOUT_MS = 10_000;

/** A backup stream and the node that serves it. */
export interface BackupStream {
  readonly node: number;
  readonly source: AsyncIterable<Uint8Array>;
}

/** The cluster as a source of backup streams. */
export class BackupSource {
  readonly #context: CliContext;
  readonly #options: ClusterOptions;
  /** The number of failures so far, by node id. */
  readonly #failures = new Map<number, number>();
  /** Set once no advertised address has led to the cluster, so that later requests go straight to the endpoints. */
  #usesEndpoints = false;

  constructor(context: CliContext, options: ClusterOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Returns the cluster id. */
  async clusterId(): Promise<string> {
    return (await this.#status()).clusterId;
  }

  /**
   * Calls `run` with a backup stream that includes every write acknowledged before the call. If the node aborts the
   * stream, `run` is called again with a new stream. The leader is used only if no follower is healthy. Among nodes
   * that have failed equally often, the node `preferred` is tried first.
   */
  async withStream<T>(run: (stream: BackupStream) => Promise<T>, preferred?: number): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      let failure: KQueueyError | undefined;
      const reading = new AbortController();
      try {
        const { node, body } = await this.#open(preferred, reading.signal);
        const source = reportingFailure(body, (error) => {
          this.#failures.set(node, (this.#failures.get(node) ?? 0) + 1);
          failure = unavailable(`node ${node} aborted the backup stream: ${reasonOf(error)}`);
        });
        return await run({ node, source });
      } catch (error) {
        this.#throwIfCancelled();
        const why = failure ?? error;
        // Close the stream: a node waits for minutes on an unread stream and serves no other backup meanwhile.
        reading.abort();
        const isFatal = failure === undefined && !isUnavailable(error);
        if (isFatal || attempt === ATTEMPTS_MAX) throw why;
        this.#warn(`${reasonOf(why)}; trying again`);
        await this.#pause();
      }
    }
  }

  /**
   * Tells the cluster when and where a backup was completed. Failures are ignored, because the backup is valid
   * regardless.
   */
  async recordBackup(location: string, madeAtMs: number): Promise<void> {
    const signal = AbortSignal.any([this.#context.signal, AbortSignal.timeout(RECORD_TIMEOUT_MS)]);
    try {
      const status = await this.#status();
      const query = new URLSearchParams({ place: location, madeAtMs: String(madeAtMs) });
      const request = { path: `/backup?${query}`, method: "POST", signal } as const;
      const first = await this.#responses(status, undefined, request).next();
      await first.value?.response.arrayBuffer();
    } catch {
      this.#throwIfCancelled();
    }
  }

  #status(): Promise<ClusterStatus> {
    return withClient(this.#context, this.#options, (client) =>
      client.clusterStatus({ signal: this.#context.signal }),
    );
  }

  async #open(
    preferred: number | undefined,
    reading: AbortSignal,
  ): Promise<{ readonly node: number; readonly body: AsyncIterable<Uint8Array> }> {
    const signal = AbortSignal.any([this.#context.signal, reading]);
    for (let waitedMs = 0; ; waitedMs += RETRY_DELAY_MS) {
      const status = await this.#status();
      const from = Math.max(...status.nodes.map(({ appliedIndex }) => appliedIndex));
      const request = { path: `/backup?from=${from}&keys=1`, signal };
      for await (const { id, address, response } of this.#responses(status, preferred, request)) {
        if (response.ok && response.body !== null) return { node: id, body: response.body };
        const why = (await response.text()).trim();
        if (response.status === BUSY_STATUS) continue;
        this.#failures.set(id, (this.#failures.get(id) ?? 0) + 1);
        const code = response.status === 401 ? "UNAUTHENTICATED" : "UNAVAILABLE";
        throw new KQueueyError(code, `${address} returned HTTP ${response.status}: ${why}`);
      }
      if (waitedMs >= BUSY_MS_MAX)
        throw unavailable("timed out waiting for other backups to finish");
      if (waitedMs === 0) this.#warn("another backup is in progress: waiting for it to finish");
      await this.#pause();
    }
  }

  /**
   * Sends the request to one node after another, best first, and yields their responses. If none of their advertised
   * addresses can be used from this machine, it is sent to the user's endpoints instead.
   */
  async *#responses(
    status: ClusterStatus,
    preferred: number | undefined,
    request: NodeRequest,
  ): AsyncGenerator<{ id: number; address: string; response: Response }, undefined> {
    const http = new NodeHttp(this.#context, this.#options, status);
    const reasons: string[] = [];
    const noteFailure = (error: unknown): undefined => {
      this.#throwIfCancelled();
      if (!(error instanceof NoResponse)) throw error;
      reasons.push(`${error.address} is unreachable: ${error.message}`);
    };
    const nodes = this.#usesEndpoints ? [] : this.#candidates(status, preferred);
    for (const node of nodes) {
      const response = await http.fetchAdvertised(node, request).catch(noteFailure);
      if (response !== undefined) yield { id: node.id, address: node.clientUrl, response };
    }
    if (reasons.length < nodes.length) return;
    for (const address of http.endpoints) {
      const response = await http.fetchEndpoint(address, request).catch(noteFailure);
      if (response === undefined) continue;
      this.#usesEndpoints = true;
      // An older node does not name itself, and is reported as node 0.
      yield { id: Number(response.headers.get(NODE_HEADER)), address, response };
    }
    if (reasons.length < nodes.length + http.endpoints.length) return;
    this.#usesEndpoints = false;
    throw unavailable(reasons.join("; "));
  }

  /** Returns the nodes to try, best first. */
  #candidates(
    { nodes, leader }: ClusterStatus,
    preferred: number | undefined,
  ): ClusterStatus["nodes"] {
    const healthy = nodes.filter((node) => node.healthy);
    if (healthy.length === 0) throw unavailable("no node is reachable");
    const followers = healthy.filter(({ id }) => id !== leader);
    const rank = (id: number): number =>
      (this.#failures.get(id) ?? 0) * 2 - (id === preferred ? 1 : 0);
    return (followers.length === 0 ? healthy : followers).sort((a, b) => rank(a.id) - rank(b.id));
  }

  #throwIfCancelled(): void {
    if (this.#context.signal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
  }

  #warn(text: string): void {
    // With --json, standard error must hold at most one JSON document.
    if (this.#options.json !== true) this.#context.err(`kqueuey: ${text}\n`);
  }

  async #pause(): Promise<void> {
    const { signal } = this.#context;
    await sleep(RETRY_DELAY_MS, undefined, { signal }).catch(() => this.#throwIfCancelled());
  }
}

/**
 * Passes a stream through and calls `failed` if the stream breaks. The consumer alone could mistake a broken connection
 * for a corrupt backup.
 */
async function* reportingFailure(
  source: AsyncIterable<Uint8Array>,
  failed: (error: unknown) => void,
): AsyncGenerator<Uint8Array, void> {
  try {
    yield* source;
  } catch (error) {
    failed(error);
    throw error;
  }
}

function isUnavailable(error: unknown): boolean {
  return KQueueyError.is(error) && error.code === "UNAVAILABLE";
}

function unavailable(text: string): KQueueyError {
  return new KQueueyError("UNAVAILABLE", text);
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? error.cause.message : error.message;
}

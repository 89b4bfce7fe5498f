/** Streams a backup of a running cluster from one of its nodes, and fails over to another node if the stream breaks. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterStatus } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { type ClusterOptions, identityFor, withClient } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";

/** How many streams are started before the backup fails. */
const TRIES = 6;
const PAUSE_MS = 2_000;
/** How long to wait while the nodes are busy serving other backups. */
const BUSY_MS_MAX = 3_600_000;
/** The HTTP status of a node that is already serving a backup. */
const BUSY = 429;
/** Timeout for recording a finished backup. A cluster that misses this one records the next. */
const REMEMBER_MS = 10_000;

/** A backup stream and the node that serves it. */
export interface NodeCopy {
  readonly node: number;
  readonly source: AsyncIterable<Uint8Array>;
}

/** The cluster as a source of backup streams. */
export class CopiedCluster {
  readonly #context: CliContext;
  readonly #options: ClusterOptions;
  /** The number of failures so far, by node id. */
  readonly #failures = new Map<number, number>();

  constructor(context: CliContext, options: ClusterOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Returns the cluster id. */
  async name(): Promise<string> {
    return (await this.#status()).clusterId;
  }

  /**
   * Calls `run` with a backup stream that includes every write acknowledged before the call, and retries with a new
   * stream if the node breaks it off. Followers are tried before the leader, and `preferred` before other followers.
   */
  async copy<T>(run: (copy: NodeCopy) => Promise<T>, preferred?: number): Promise<T> {
    for (let tries = 1; ; tries++) {
      let failure: KQueueyError | undefined;
      const reading = new AbortController();
      try {
        const { node, body } = await this.#open(preferred, reading.signal);
        const source = watched(body, (error) => {
          this.#failures.set(node, (this.#failures.get(node) ?? 0) + 1);
          failure = lost(`node ${node} ended the copy: ${reasonOf(error)}`);
        });
        return await run({ node, source });
      } catch (error) {
        this.#checkWanted();
        const why = failure ?? error;
        // Close the stream: a node waits for minutes on an unread stream and serves no other backup meanwhile.
        reading.abort();
        const isOver = failure === undefined && !isUnavailable(error);
        if (isOver || tries === TRIES) throw why;
        this.#say(`${reasonOf(why)}; trying again`);
        await this.#pause();
      }
    }
  }

  /** Records a completed backup in the cluster. Failures are ignored, because the backup is valid regardless. */
  async remember(place: string, madeAtMs: number): Promise<void> {
    const headers = identityFor(this.#context, this.#options);
    const signal = AbortSignal.any([this.#context.signal, AbortSignal.timeout(REMEMBER_MS)]);
    try {
      const [node] = this.#candidates(await this.#status(), undefined);
      const said = new URLSearchParams({ place, madeAtMs: String(madeAtMs) });
      const url = new URL(`/backup?${said}`, node?.clientUrl);
      await (await fetch(url, { method: "POST", headers, signal })).arrayBuffer();
    } catch {
      this.#checkWanted();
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
    for (let waitedMs = 0; ; waitedMs += PAUSE_MS) {
      const status = await this.#status();
      const from = Math.max(...status.nodes.map(({ appliedIndex }) => appliedIndex));
      for (const { id, clientUrl } of this.#candidates(status, preferred)) {
        const url = new URL(`/backup?from=${from}&keys=1`, clientUrl);
        const headers = identityFor(this.#context, this.#options);
        const response = await fetch(url, { headers, signal }).catch((error: unknown) => {
          this.#checkWanted();
          this.#failures.set(id, (this.#failures.get(id) ?? 0) + 1);
          throw lost(`${url.origin} can't be reached: ${reasonOf(error)}`);
        });
        if (response.ok && response.body !== null) return { node: id, body: response.body };
        const why = (await response.text()).trim();
        if (response.status === BUSY) continue;
        this.#failures.set(id, (this.#failures.get(id) ?? 0) + 1);
        const code = response.status === 401 ? "UNAUTHENTICATED" : "UNAVAILABLE";
        throw new KQueueyError(code, `${url.origin} answered ${response.status}: ${why}`);
      }
      if (waitedMs >= BUSY_MS_MAX) throw lost("other backups are being made all the time");
      if (waitedMs === 0) this.#say("another backup is being made: waiting for its end");
      await this.#pause();
    }
  }

  /** Returns the nodes to try, best first. */
  #candidates(
    { nodes, leader }: ClusterStatus,
    preferred: number | undefined,
  ): ClusterStatus["nodes"] {
    const healthy = nodes.filter((node) => node.healthy);
    if (healthy.length === 0) throw lost("no node answers");
    const followers = healthy.filter(({ id }) => id !== leader);
    const rank = (id: number): number =>
      (this.#failures.get(id) ?? 0) * 2 - (id === preferred ? 1 : 0);
    return (followers.length === 0 ? healthy : followers).sort((a, b) => rank(a.id) - rank(b.id));
  }

  #checkWanted(): void {
    if (this.#context.signal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
  }

  #say(text: string): void {
    // With --json, standard error must hold at most one JSON document.
    if (this.#options.json !== true) this.#context.err(`kqueuey: ${text}\n`);
  }

  async #pause(): Promise<void> {
    const { signal } = this.#context;
    await sleep(PAUSE_MS, undefined, { signal }).catch(() => this.#checkWanted());
  }
}

/** Passes a stream through and reports its failure, which the reader could otherwise mistake for corruption. */
async function* watched(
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

function lost(text: string): KQueueyError {
  return new KQueueyError("UNAVAILABLE", text);
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? error.cause.message : error.message;
}

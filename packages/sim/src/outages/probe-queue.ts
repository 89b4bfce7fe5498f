/** A synchronous client that fills one queue with probes and drains it. */
import { assert, ByteWriter, type GroupId, must, wallTime } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeReceive,
  encodeReserveQueue,
  encodeSendJobs,
  type Outcome,
  type QueueId,
  type RequestId,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { GROUP, type SimCluster } from "../cluster/cluster.ts";
import { crc32, digest16 } from "../digests.ts";
import type { Probe } from "./probes.ts";

/** Shorter than every outage, and longer than the time for which the cluster runs. */
const RETENTION_MS = 240_000;
const BATCH_MAX = 500;
const ATTEMPTS_MAX = 30;
const ATTEMPT_MS = 30_000;
const RETRY_PAUSE_MS = 500;
const POLL_MS = 300;

const body = new Uint8Array(1);
const MESSAGE = {
  sentAtMs: wallTime(1),
  bodyMd5: digest16(body),
  sender: "",
  traceHeader: undefined,
  attributes: [],
  body,
};

type Encode = (writer: ByteWriter, requestId: RequestId) => void;

/** A new queue, which is in a data group if the cluster has any. Every method advances the simulation. */
export class ProbeQueue {
  readonly #cluster: SimCluster;
  readonly #name: string;
  readonly #id: QueueId;
  readonly #group: GroupId;
  readonly #bySequence = new Map<number, Probe>();
  #requests = 0;

  constructor(cluster: SimCluster, name: string) {
    this.#cluster = cluster;
    this.#name = name;
    const attributes = { ...DEFAULT_ATTRIBUTES, retentionMs: RETENTION_MS };
    const definition = { name, attributes, extra: new Map(), tags: new Map() };
    const candidates = cluster.activeGroups.slice(1);
    const reserved = this.#command(GROUP, (writer, requestId) =>
      encodeReserveQueue(writer, { requestId, group: GROUP, candidates, ...definition }),
    );
    assert(reserved.kind === "reserved", "the name of the queue must be free");
    const { queueId, placement } = reserved;
    this.#id = queueId;
    this.#group = reserved.group;
    this.#command(GROUP, (writer, requestId) =>
      encodeCreateQueue(writer, { requestId, queueId, placement, ...definition }),
    );
    this.#command(GROUP, (writer, requestId) => encodeConfirmQueue(writer, { requestId, queueId }));
  }

  send(probes: readonly Probe[]): void {
    for (let first = 0; first < probes.length; first += BATCH_MAX) {
      const batch = probes.slice(first, first + BATCH_MAX);
      const messages = batch.map((probe) => ({
        ...MESSAGE,
        ...probe,
        ...(probe.delayMs !== undefined && { retainsFromDue: true as const }),
      }));
      const sent = this.#command(this.#group, (writer, requestId) =>
        encodeSendJobs(writer, { requestId, queueId: this.#id, isFifo: false, messages }, crc32),
      );
      assert(sent.kind === "sent", "the queue must accept the probes");
      for (const [at, probe] of batch.entries())
        this.#bySequence.set(sent.firstSequence + at, probe);
    }
  }

  /** Receives until the queue has no available message, and returns the probes that were delivered. */
  drain(): Set<Probe> {
    const received = new Set<Probe>();
    const fields = { queueId: this.#id, limit: 100, maxBytes: 1_000_000 };
    for (;;) {
      const command = this.#encode((writer, requestId) =>
        encodeReceive(writer, { requestId, visibilityTimeoutMs: RETENTION_MS, ...fields }),
      );
      const reply = this.#call(this.#group, { kind: "receive", command, waitMs: POLL_MS });
      assert(reply.kind === "granted", "the queue must accept a receive");
      for (const sequence of reply.grant.sequences)
        received.add(must(this.#bySequence.get(sequence), "the probe of a delivered message"));
      if (reply.grant.count === 0 && this.#isEmpty()) return received;
    }
  }

  /** An empty receive proves nothing while the leader changes or expiries are pending. */
  #isEmpty(): boolean {
    const reply = this.#call(this.#group, { kind: "describe", queueId: this.#id });
    assert(reply.kind === "described", "the queue must have a description");
    return must(reply.view, "the queue of the probes").available === 0;
  }

  #command(group: GroupId, encode: Encode): Outcome {
    const reply = this.#call(group, { kind: "command", command: this.#encode(encode) });
    assert(reply.kind === "outcome", "a command must have an outcome");
    return reply.outcome;
  }

  #encode(encode: Encode): Uint8Array {
    this.#requests += 1;
    const hash = digest16(
      Uint8Array.from(`${this.#name} ${this.#requests}`, (letter) => letter.charCodeAt(0)),
    );
    const writer = new ByteWriter();
    encode(writer, { kind: "hash", hash });
    return writer.take();
  }

  /** Retries a request on random running nodes until one of them serves it. */
  #call(group: GroupId, request: EngineRequest): EngineReply {
    const cluster = this.#cluster;
    for (let attempt = 0; ; attempt++) {
      assert(attempt < ATTEMPTS_MAX, "the cluster must serve requests after an outage");
      const running = cluster.ids.filter((id) => cluster.isUp(id) && !cluster.isPaused(id));
      const replies: EngineReply[] = [];
      const engine = must(cluster.engine(cluster.random.pick(running)), "a running node");
      engine.call(group, request, (reply) => replies.push(reply));
      cluster.world.runUntil(() => replies.length > 0, ATTEMPT_MS);
      const [reply] = replies;
      if (reply?.kind === "outcome" || reply?.kind === "granted" || reply?.kind === "described")
        return reply;
      cluster.world.runFor(RETRY_PAUSE_MS);
    }
  }
}

/**
 * The load under which traffic is counted. Each data group has one queue, whose client sends a batch of messages,
 * receives it and acknowledges it at a fixed rate. Like the official client, it calls the group's leader directly.
 */

import { assert, must } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES } from "@kqueuey/queue";
import { CatalogueLease, type EngineReply } from "@kqueuey/replica";
import { GROUP, type SimCluster } from "../cluster/cluster.ts";
import { createStep, reserveStep } from "../workload/admin-requests.ts";
import {
  type HeldReceipt,
  type KnownQueue,
  type Request,
  receiveRequest,
  sendRequest,
  settleRequest,
} from "../workload/commands.ts";
import { completeRequest } from "../workload/jobs/job-requests.ts";
import { RequestIds } from "../workload/request-ids.ts";

const BATCH = Array.from({ length: 10 }, (_, at) => ({ body: `message ${at}`, bytes: 128 }));
/** Each queue gets one batch in every period of this length, at a random moment. */
const PERIOD_MS = 50;
/** No batch starts this close to the end of a measurement, so that all of them finish within it. */
const TAIL_MS = 100;
const CREATION_LIMIT_MS = 30_000;

/** The queues and their clients. */
export class SteadyLoad {
  /** The number of messages that were sent, received and acknowledged. */
  acknowledged = 0;
  /** If true, each acknowledgement has a follow-up message for a queue in another group. */
  hasFollowUps = false;
  readonly #catalogueLeases = new Map<KnownQueue, CatalogueLease>();
  readonly #cluster: SimCluster;
  readonly #ids = new RequestIds(1);
  readonly #queues: KnownQueue[] = [];

  /** Creates the queues, which advances virtual time. */
  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    const groups = cluster.activeGroups.filter((group) => group !== GROUP);
    for (const group of groups) {
      const name = `queue-${group}`;
      const queue = { name, attributes: DEFAULT_ATTRIBUTES, candidates: [group] };
      this.#call(reserveStep(queue, this.#ids.next()), (reply) => {
        const outcome = reply.kind === "outcome" ? reply.outcome : undefined;
        assert(outcome?.kind === "reserved", "the name must be reserved");
        const { queueId: id, placement } = outcome;
        this.#call(createStep({ id, placement, ...queue }, this.#ids.next()), () => {
          this.#queues.push({ name, id, group });
        });
      });
    }
    const isCreated = (): boolean => this.#queues.length === groups.length;
    assert(cluster.world.runUntil(isCreated, CREATION_LIMIT_MS), "the queues must be created");
  }

  /** Schedules the batches of the next `durationMs`, and returns their number of messages. */
  schedule(durationMs: number): number {
    const { world, random } = this.#cluster;
    let messages = 0;
    for (const queue of this.#queues) {
      for (let atMs = 0; atMs < durationMs - TAIL_MS; atMs += PERIOD_MS) {
        world.schedule(atMs + random.between(0, PERIOD_MS - 1), () => this.#send(queue));
        messages += BATCH.length;
      }
    }
    return messages;
  }

  #send(queue: KnownQueue): void {
    this.#call(sendRequest(queue, BATCH, this.#ids.next()), () => this.#receive(queue));
  }

  #receive(queue: KnownQueue): void {
    const options = { limit: BATCH.length, waitMs: 0 };
    this.#call(receiveRequest(queue, options, this.#ids.next()), (reply) => {
      assert(reply.kind === "granted", "the receive must succeed");
      const leases = Array.from(reply.grant.sequences, (sequence, at) => {
        return { queue, body: "", sequence, token: must(reply.grant.tokens[at], "a token") };
      });
      if (this.hasFollowUps) {
        this.#complete(queue, leases);
        return;
      }
      this.#call(settleRequest("tombstone", queue, leases, this.#ids.next()), () => {
        this.acknowledged += leases.length;
      });
    });
  }

  /** Like a broker, this asks the leader of group 0 for the target unless its node has a lease on the catalogue. */
  #complete(queue: KnownQueue, receipts: readonly HeldReceipt[]): void {
    const cluster = this.#cluster;
    const engine = must(cluster.engine(must(cluster.leader(queue.group), "a leader")), "a node");
    const lease = this.#catalogueLeases.get(queue) ?? new CatalogueLease(engine);
    this.#catalogueLeases.set(queue, lease);
    const next = must(this.#queues.at(this.#queues.indexOf(queue) - 1), "another queue");
    const followUps = [{ queue: next, body: "follow-up", group: undefined, delayMs: undefined }];
    const complete = (): void => {
      for (const receipt of receipts) {
        this.#call(completeRequest(receipt, { result: "", followUps }, this.#ids.next()), () => {
          this.acknowledged += 1;
        });
      }
    };
    const { world } = cluster;
    if (lease.use(world.nowMs, world.nowMs) !== undefined) complete();
    else engine.call(GROUP, { kind: "find", name: next.name }, () => world.schedule(0, complete));
  }

  #call({ group = GROUP, request }: Request, done: (reply: EngineReply) => void): void {
    const cluster = this.#cluster;
    const engine = must(cluster.engine(must(cluster.leader(group), "a leader")), "a running node");
    engine.call(group, request, (reply) => {
      assert(reply.kind !== "failed" && reply.kind !== "not-leader", "no call may fail");
      cluster.world.schedule(0, () => done(reply));
    });
  }
}

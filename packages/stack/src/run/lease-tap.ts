/** Records the leases that nodes send to workers, and the periods in which a worker could not call the cluster. */
import { fromBinary } from "@bufbuild/protobuf";
import {
  decodeFrame,
  decodeReceiveResponse,
  descriptorOf,
  FRAME_KIND,
  METHOD,
  RECEIPT_PART_BYTES,
  uuidText,
} from "@kqueuey/contract";
import type { LeaseObserver, SentLease } from "../checks/attempts.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";

interface Period {
  readonly fromMs: number;
  untilMs: number;
  /** Absent if the period applies to all workers. */
  readonly worker?: string | undefined;
}

/** The guarantees require a worker to reach its queue this long before the lease ends. */
const RECONNECT_MS = 1_000;
/** After a fault of the nodes, a call may still be in its longest backoff. */
const BACKOFF_MS = 2_000;
/** How long the retry of a receive waits for a partition that does not respond. */
const PARTITION_WAIT_MS = 2_000;
const SAMPLE_EVERY_MS = 20;
const MESSAGE_ID_BYTES = 16;

/** The observer of one run. */
export class LeaseTap implements LeaseObserver {
  readonly #stack: StackCluster;
  readonly #hasPartitions: boolean;
  readonly #leases = new Map<string, SentLease[]>();
  readonly #cutOffs: Period[] = [];
  /** The periods in which a lease may have been granted without a frame to a worker. */
  readonly #blindPeriods: Period[] = [];
  readonly #byReceipt = new Map<string, SentLease>();
  #isWatching = true;

  constructor(stack: StackCluster, hasPartitions: boolean) {
    this.#hasPartitions = hasPartitions;
    this.#stack = stack;
  }

  leasesOf(messageId: string): readonly SentLease[] {
    return this.#leases.get(messageId) ?? [];
  }

  countCutOffs(fromMs: number, untilMs: number, worker?: string): number {
    return this.#cutOffs.filter(
      (each) =>
        overlaps(each, fromMs - RECONNECT_MS, untilMs) &&
        (!worker || !each.worker || each.worker === worker),
    ).length;
  }

  mayHaveMissed(fromMs: number, untilMs: number): boolean {
    return this.#blindPeriods.some((each) => overlaps(each, fromMs, untilMs));
  }

  mayHaveSkippedPartition(fromMs: number, untilMs: number): boolean {
    const isLongNodeFault = (each: Period) =>
      each.worker === undefined && each.untilMs - BACKOFF_MS - each.fromMs >= PARTITION_WAIT_MS;
    return (
      this.#hasPartitions &&
      this.#cutOffs.some((each) => isLongNodeFault(each) && overlaps(each, fromMs, untilMs))
    );
  }

  /** Records a frame that a node has written to a worker. */
  readFrame(worker: string, bytes: Uint8Array): void {
    const { kind, method, payloadStart } = decodeFrame(bytes);
    if (kind !== FRAME_KIND.response || method !== METHOD.receive) return;
    const { messages, packed } = decodeReceiveResponse(bytes, payloadStart);
    const sentMs = this.#stack.nowMs;
    const add = (id: string, token: number, attempt: number, leaseMs: number): SentLease => {
      const leases = this.leasesOf(id);
      const known = leases.find((each) => each.token === token);
      const lease = known ?? { worker, token, attempt, sentMs, endsMs: sentMs + leaseMs };
      if (known === undefined) this.#leases.set(id, [...leases, lease]);
      return lease;
    };
    for (const each of messages) {
      const lease = add(
        each.messageId,
        each.fencingToken,
        each.receiveCount,
        each.leaseRemainingMs,
      );
      this.#byReceipt.set(each.receiptHandle, lease);
    }
    packed?.receiveCounts.forEach((attempt, at) => {
      const id = uuidText(packed.messageIds, at * MESSAGE_ID_BYTES);
      const lease = add(id, packed.fencingToken + at, attempt, packed.leaseRemainingMs);
      const { head, parts, tail } = packed.receipts;
      const part = parts.subarray(at * RECEIPT_PART_BYTES, (at + 1) * RECEIPT_PART_BYTES);
      this.#byReceipt.set(Buffer.concat([head, part, tail]).toString("base64url"), lease);
    });
  }

  /** Records the claims in a frame that a worker has written. */
  readRequest(bytes: Uint8Array): void {
    const { kind, method, payloadStart } = decodeFrame(bytes);
    if (kind !== FRAME_KIND.request || method !== METHOD.extend) return;
    const { entries } = fromBinary(descriptorOf("extend").input, bytes.subarray(payloadStart));
    for (const { receiptHandle, claim } of entries) {
      const lease = this.#byReceipt.get(receiptHandle);
      if (claim && lease !== undefined) lease.isClaimed = true;
    }
  }

  /** Records that a worker, or every worker, cannot call the cluster from now on, for the given time. */
  cutOff(worker: string | undefined, durationMs: number): void {
    const { nowMs } = this.#stack;
    this.#cutOffs.push({ worker, fromMs: nowMs, untilMs: nowMs + durationMs });
  }

  /** Records that leases since `fromMs` may have reached no native connection. */
  missed(fromMs: number): void {
    this.#blindPeriods.push({ fromMs, untilMs: this.#stack.nowMs });
  }

  /** Records the periods in which the nodes have faults, until `stopWatching` is called. */
  async watchNodes(): Promise<void> {
    const stack = this.#stack;
    for (let period: Period | undefined; this.#isWatching; await stack.sleep(SAMPLE_EVERY_MS)) {
      if (areNodesHealthy(stack)) continue;
      if (period === undefined || period.untilMs < stack.nowMs) {
        period = { fromMs: stack.nowMs - SAMPLE_EVERY_MS, untilMs: 0 };
        this.#cutOffs.push(period);
        this.#blindPeriods.push(period);
      }
      period.untilMs = stack.nowMs + BACKOFF_MS;
    }
  }

  stopWatching(): void {
    this.#isWatching = false;
  }
}

function areNodesHealthy({ nemesis, sim }: StackCluster): boolean {
  return (
    nemesis.isFaultFree &&
    sim.ids.every((id) => {
      const engine = sim.process(id)?.engine;
      // Without a fault, only a node that has left the cluster is down.
      if (engine === undefined) return true;
      return (
        engine.unreadyReason() === undefined &&
        sim.activeGroups.every((group) => engine.leaderOf(group) === sim.leader(group))
      );
    })
  );
}

function overlaps(period: Period, fromMs: number, untilMs: number): boolean {
  return period.fromMs <= untilMs && fromMs <= period.untilMs;
}

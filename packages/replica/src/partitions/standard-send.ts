/**
 * Sends to a partitioned standard queue. The whole command is offered to the partition on its route in each generation,
 * oldest first, until one stores it or knows it. It never goes to another partition of a generation, because a retry
 * must reach the partition that may have stored the first attempt. A batch with routing keys goes to `SplitSend`.
 * If it also has a deduplication key, a claim of the key goes first (see key-claim.ts in the queue package).
 */
import {
  COMMAND,
  claimedFingerprint,
  commandForPartition,
  isBatchHash,
  isKeyHash,
  type KeyClaim,
  keyClaimOf,
  keyRouteIn,
  MOVED_SEQUENCE,
  type Partition,
  partitionsOnRoute,
  queueIdOf,
  REVOCATIONS_MAX,
  requestIdBytes,
  routeOfKey,
  splitSend,
} from "@kqueuey/queue";
import type { CommandRequest, EngineReply } from "../api/engine-request.ts";
import { ClaimedSend } from "./claimed-send.ts";
import { findNewerList, newestOf, type PartitionList } from "./partition-list.ts";
import {
  isRejected,
  naming,
  type PartitionDeps,
  type PartitionedCall,
} from "./partitioned-call.ts";
import { OTHER_CONTENT, SplitSend } from "./split-send.ts";

/** One send to a partitioned standard queue. */
export class StandardSend {
  readonly #deps: PartitionDeps;
  readonly #call: PartitionedCall;
  readonly #request: CommandRequest;
  /** The request id of the send's deduplication key, if it has one. */
  readonly #keyHash: Uint8Array | undefined;
  readonly #hasBatchKey: boolean;
  /** Set once the send is known to need a claim. */
  #claim: KeyClaim | undefined;
  /** The number of claims of the deduplication key that are known to be revoked. */
  #round = 0;
  #route: number | undefined;
  /** The newest generation that has turned the command away. */
  #passed = -1;

  constructor(deps: PartitionDeps, call: PartitionedCall, request: CommandRequest) {
    this.#deps = deps;
    this.#call = call;
    this.#request = request;
    const hash = requestIdBytes(request.command)?.subarray(1);
    this.#keyHash = hash !== undefined && isKeyHash(hash) ? hash : undefined;
    this.#hasBatchKey = hash !== undefined && isBatchHash(hash);
    this.#route = this.#keyHash === undefined ? request.route : routeOfKey(this.#keyHash);
  }

  /** Starts the send. `turn` is a counter, which spreads the sends that have no route. */
  start(turn: number): void {
    this.#refresh(undefined, turn);
  }

  #refresh(known: PartitionList | undefined, turn = 0): void {
    const queueId = queueIdOf(this.#request.command);
    findNewerList({ deps: this.#deps, calls: this.#call.inner }, { queueId, known }, (result) => {
      if ("reply" in result) {
        this.#call.end(result.reply);
        return;
      }
      this.#route ??= this.#freeRoute(result.list, turn);
      const hasKeys = this.#hasRoutingKeys(result.list);
      if (hasKeys && this.#keyHash !== undefined)
        this.#claim ??= keyClaimOf(this.#request.command, this.#keyHash);
      if (hasKeys && this.#keyHash === undefined) this.#split(this.#route);
      else this.#offer(result.list, this.#route);
    });
  }

  /** Whether a routing key can lead this send away from its route. */
  #hasRoutingKeys({ partitions }: PartitionList): boolean {
    const { command } = this.#request;
    if (partitions.length === 1 || command[0] === COMMAND.sendBatch) return false;
    const byGroup = partitions.find(({ isByGroup }) => isByGroup === true);
    const mayHaveKeys =
      byGroup === undefined ? command[0] === COMMAND.sendJobs : command[0] !== COMMAND.send;
    return (
      mayHaveKeys &&
      splitSend(command).some(({ options }) => keyRouteIn(byGroup ?? {}, options) !== undefined)
    );
  }

  /** Continues after the key's partition has reported a claim, which this send or an earlier one has made. */
  #onClaimed(fingerprint: number, keyHash: Uint8Array): void {
    const own = this.#claim ?? keyClaimOf(this.#request.command, keyHash);
    const next = this.#round < REVOCATIONS_MAX ? (): void => this.#claimAgain(keyHash) : undefined;
    const resolve = (): void => new ClaimedSend(this.#call, own, next).resolve();
    if (own.fingerprint === fingerprint) this.#split(routeOfKey(keyHash), own.send, resolve);
    else resolve();
  }

  #claimAgain(keyHash: Uint8Array): void {
    this.#round += 1;
    this.#claim = keyClaimOf(this.#request.command, keyHash, this.#round);
    this.#passed = -1;
    this.#refresh(undefined);
  }

  #split(route: number, command = this.#request.command, onRevocation?: () => void): void {
    const mayKnow = (partition: Partition): boolean => this.#mayKnow(partition);
    new SplitSend(
      this.#deps,
      this.#call,
      { ...this.#request, command },
      { route, mayKnow, onRevocation },
    ).start();
  }

  #offer(list: PartitionList, route: number): void {
    const partition = partitionsOnRoute(list.partitions, route).find(
      (each) => each.generation > this.#passed && this.#mayKnow(each),
    );
    if (partition === undefined) {
      this.#refresh(list);
      return;
    }
    const command = commandForPartition(
      this.#claim?.claim ?? this.#request.command,
      partition.queueId,
    );
    const request = { ...this.#request, command, route: undefined };
    this.#call.inner.call(partition.group, request, (reply) => {
      const fingerprint = reply.kind === "outcome" ? claimedFingerprint(reply.outcome) : undefined;
      if (fingerprint !== undefined && this.#keyHash !== undefined)
        this.#onClaimed(fingerprint, this.#keyHash);
      else if (isRejected(reply, "moved")) {
        this.#passed = partition.generation;
        this.#offer(list, route);
      } else if (isRejected(reply, "queue-not-found")) this.#refresh(list);
      else if (!isPartlyStored(reply)) this.#call.end(naming(partition, reply));
      // A stored batch is never divided, so a partial outcome belongs to other messages with the same batch key.
      else if (command[0] === COMMAND.sendBatch) this.#call.end(OTHER_CONTENT);
      else this.#split(route);
    });
  }

  /** Returns false if a partition neither stores new sends nor can have stored this one. */
  #mayKnow({ stage }: Partition): boolean {
    if (this.#keyHash !== undefined || stage === "open" || stage === "sealing") return true;
    if (this.#hasBatchKey) return true;
    // A first attempt is no exception, because its retry may have overtaken it before the seal.
    return stage === "sealed" && this.#request.route !== undefined;
  }

  /** A send without a request id of the caller's has no retries, so it may avoid a partition without a leader. */
  #freeRoute(list: PartitionList, turn: number): number {
    const led = newestOf(list).filter(({ group }) => this.#deps.leaderOf(group) !== 0);
    return led[turn % Math.max(1, led.length)]?.index ?? turn;
  }
}

/** A list from before the seal does not show that a partition keeps message groups. */
function isPartlyStored(reply: EngineReply): boolean {
  if (reply.kind !== "outcome" || reply.outcome.kind !== "sent") return false;
  return reply.outcome.sequences?.includes(MOVED_SEQUENCE) === true;
}

/**
 * Sends to a partitioned standard queue. The whole command is offered to the partition on its route in each generation,
 * oldest first, until one stores it or knows it. It never goes to another partition of a generation, because a retry
 * must reach the partition that may have stored the first attempt.
 */
import {
  commandForPartition,
  isKeyHash,
  type Partition,
  partitionsOnRoute,
  queueIdOf,
  requestIdBytes,
  routeOfKey,
} from "@kqueuey/queue";
import type { CommandRequest } from "../api/engine-request.ts";
import { findNewerList, newestOf, type PartitionList } from "./partition-list.ts";
import {
  isRejected,
  naming,
  type PartitionDeps,
  type PartitionedCall,
} from "./partitioned-call.ts";

/** One send to a partitioned standard queue. */
export class StandardSend {
  readonly #deps: PartitionDeps;
  readonly #call: PartitionedCall;
  readonly #request: CommandRequest;
  readonly #isKeyed: boolean;
  #route: number | undefined;
  /** The newest generation that has turned the command away. */
  #passed = -1;

  constructor(deps: PartitionDeps, call: PartitionedCall, request: CommandRequest) {
    this.#deps = deps;
    this.#call = call;
    this.#request = request;
    const hash = requestIdBytes(request.command)?.subarray(1);
    this.#isKeyed = hash !== undefined && isKeyHash(hash);
    this.#route = hash !== undefined && this.#isKeyed ? routeOfKey(hash) : request.route;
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
      this.#offer(result.list, this.#route);
    });
  }

  #offer(list: PartitionList, route: number): void {
    const partition = partitionsOnRoute(list.partitions, route).find(
      (each) => each.generation > this.#passed && this.#mayKnow(each),
    );
    if (partition === undefined) {
      this.#refresh(list);
      return;
    }
    const command = commandForPartition(this.#request.command, partition.queueId);
    const request = { ...this.#request, command, route: undefined };
    this.#call.inner.call(partition.group, request, (reply) => {
      if (isRejected(reply, "moved")) {
        this.#passed = partition.generation;
        this.#offer(list, route);
      } else if (isRejected(reply, "queue-not-found")) this.#refresh(list);
      else this.#call.end(naming(partition, reply));
    });
  }

  /** Returns false if a partition neither stores new sends nor can have stored this one. */
  #mayKnow({ stage }: Partition): boolean {
    if (this.#isKeyed || stage === "open" || stage === "sealing") return true;
    const { route, isFirstTry } = this.#request;
    return stage === "sealed" && route !== undefined && isFirstTry !== true;
  }

  /** A send without a request id of the caller's has no retries, so it may avoid a partition without a leader. */
  #freeRoute(list: PartitionList, turn: number): number {
    const led = newestOf(list).filter(({ group }) => this.#deps.leaderOf(group) !== 0);
    return led[turn % Math.max(1, led.length)]?.index ?? turn;
  }
}

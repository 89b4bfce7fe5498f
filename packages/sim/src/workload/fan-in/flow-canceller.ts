/**
 * A simulated client that cancels flows with the broker's commands. It closes the parents from the top, cancels their
 * other children, and removes the parents last. It pauses or stops in between, so that handlers and reports meet
 * closed parents. It makes only one pass, so the workers may still find a child of a cancelled flow.
 */
import type { ParentAddress } from "@kqueuey/queue";
import type { Request } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import type { FlowRates } from "../jobs/fan-in-plan.ts";
import { changeRequest } from "../jobs/job-requests.ts";
import { type PeekedMessage, peekAtLeaders } from "../jobs/peek-at-leaders.ts";
import { inSequence } from "../topics/topic-context.ts";
import { closeRequest, placeScanRequest } from "./flow-requests.ts";

const PAUSES_MS = [0, 0, 60, 300];
/** A scan also covers this many sequence numbers on each side of the children, so that it meets other messages. */
const MARGINS = [0, 8, 1_000];

/** Cancels the flows of random waiting parents until the workload stops sending. */
export class FlowCanceller {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #rates: FlowRates;

  constructor(context: WorkloadContext, client: Client, rates: FlowRates) {
    this.#context = context;
    this.#client = client;
    this.#rates = rates;
  }

  run(): void {
    const context = this.#context;
    const { random } = this.#client;
    context.keepActing(this.#client, (done) => {
      const cancels = context.allowsFlows && happens(this.#client, this.#rates.cancel);
      const messages = cancels ? this.#peek() : [];
      const roots = messages.filter(
        (each) => each.job?.waitsForChildren && childrenOf([addressOf(each)], messages).length > 0,
      );
      if (roots.length === 0) {
        done();
        return;
      }
      const root = random.pick(roots);
      this.#close([], [addressOf(root)], (closed) => {
        context.later(random.pick(PAUSES_MS), () => {
          if (happens(this.#client, this.#rates.interrupt)) this.#interrupt(root, done);
          else this.#cancel(root, closed, done);
        });
      });
    });
  }

  /** Closes one level of parents after another, and passes all of them to `done`. */
  #close(
    closed: readonly ParentAddress[],
    level: readonly ParentAddress[],
    done: (closed: readonly ParentAddress[]) => void,
  ): void {
    if (level.length === 0) {
      done(closed);
      return;
    }
    const requests = [...new Set(level.map(({ group }) => group))].map((group) =>
      closeRequest(
        group,
        level.filter((each) => each.group === group),
      ),
    );
    this.#submitAll(requests, () => {
      // A released parent is named too, and its address must then stay as it is.
      const nested = childrenOf(level, this.#peek()).filter(({ job }) => job?.children);
      this.#close([...closed, ...level], nested.map(addressOf), done);
    });
  }

  /** Leaves the parents closed. Sometimes an operator then tries to force the root. */
  #interrupt({ partition, sequence: message }: PeekedMessage, done: () => void): void {
    const { random, ids } = this.#client;
    const force = { action: "reschedule", message, delayMs: 0, acceptsIncomplete: true } as const;
    const forces = random.chance(1, 2);
    this.#submitAll(forces ? [changeRequest(partition, force, ids.next(), false)] : [], done);
  }

  #cancel(root: PeekedMessage, parents: readonly ParentAddress[], done: () => void): void {
    const cancel = { action: "cancel", message: root.sequence, delayMs: 0 } as const;
    const last = changeRequest(root.partition, cancel, this.#client.ids.next(), false);
    this.#submitAll(this.#scans(parents, true), () =>
      this.#submitAll([...this.#scans(parents, false), last], done),
    );
  }

  /** Returns one scan for each queue or partition that has a child of the parents. */
  #scans(parents: readonly ParentAddress[], skipsParents: boolean): Request[] {
    const { random, ids } = this.#client;
    const children = childrenOf(parents, this.#peek());
    const partitions = new Map(children.map(({ partition }) => [partition.id, partition]));
    return [...partitions.values()].map((partition) => {
      const own = children.filter((each) => each.partition.id === partition.id);
      const sequences = own.map(({ sequence }) => sequence);
      const margin = random.pick(MARGINS);
      const from = Math.max(1, Math.min(...sequences) - margin);
      const end = Math.max(...sequences) + 1 + margin;
      return placeScanRequest(partition, { parents, skipsParents, from, end }, ids.next());
    });
  }

  #submitAll(requests: readonly Request[], done: () => void): void {
    inSequence(
      requests.map((request) => (next) => this.#context.submit(this.#client, request, next)),
      done,
    );
  }

  #peek(): PeekedMessage[] {
    const { cluster, queues, temporary } = this.#context;
    return [...queues, ...temporary].flatMap((queue) =>
      peekAtLeaders(cluster, queue, Number.POSITIVE_INFINITY),
    );
  }
}

function addressOf({ partition, sequence }: PeekedMessage): ParentAddress {
  return { group: partition.group, queueId: partition.id, sequence };
}

function childrenOf(
  parents: readonly ParentAddress[],
  messages: readonly PeekedMessage[],
): PeekedMessage[] {
  return messages.filter(({ job }) =>
    parents.some(
      ({ queueId, sequence }) => job?.place?.sequence === sequence && job.place.queueId === queueId,
    ),
  );
}

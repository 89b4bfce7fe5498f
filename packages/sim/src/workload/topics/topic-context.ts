/**
 * What the clients of the topic workload share. Apart from publishers, which use the catalogue of the node that they
 * call, these clients look up names in the most advanced replica of group 0.
 */
import { type GroupId, must } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { CallResult } from "../client-driver.ts";
import type { KnownQueue, Request } from "../commands.ts";
import { type Client, WorkloadContext } from "../context.ts";
import type { TopicsPlan } from "./topic-plan.ts";

/** An asynchronous action, which calls `done` when it has ended. */
export type Action = (done: () => void) => void;

/** Adds the plan of the topics and lookups in the catalogue to the context of a workload. */
export class TopicContext extends WorkloadContext {
  readonly topics: TopicsPlan;
  /** The deduplication keys that publishers have used, each with the time until which it may be repeated. */
  readonly usedKeys: { readonly key: string; readonly untilMs: number }[] = [];
  #catalogue: QueueMachine | undefined;

  constructor(topics: TopicsPlan, parts: ConstructorParameters<typeof WorkloadContext>[0]) {
    super(parts);
    this.topics = topics;
  }

  /** The most advanced state of group 0 that has been seen. Its node may have stopped since. */
  get catalogue(): QueueMachine {
    for (const { replica } of this.cluster.views()) {
      if (replica.machine.appliedIndex > (this.#catalogue?.appliedIndex ?? -1))
        this.#catalogue = replica.machine;
    }
    return must(this.#catalogue, "a replica of group 0");
  }

  /** Returns the queue that has this name now, if it is active. */
  findQueue(name: string): KnownQueue | undefined {
    const entry = this.catalogue.findQueue(name);
    if (entry?.state !== "active") return undefined;
    return { name, id: entry.queueId, group: entry.group, isRouted: true };
  }

  /** Returns the data group at a position of the plan as the only candidate, or no candidate for group 0. */
  candidatesAt(position: number): GroupId[] {
    const groups = this.cluster.activeGroups.slice(1);
    return position === 0 ? [] : groups.filter((_, at) => at === (position - 1) % groups.length);
  }

  /** Makes a call that is neither abandoned nor repeated. */
  call(client: Client, request: Request, done: (result: CallResult) => void): void {
    this.driver.submit({ client: client.number, ...request }, done);
  }
}

/** Runs the actions one after another. */
export function inSequence([first, ...rest]: readonly Action[], done: () => void): void {
  if (first === undefined) done();
  else first(() => inSequence(rest, done));
}

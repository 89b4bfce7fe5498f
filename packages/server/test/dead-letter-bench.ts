/** Makes dead letters in an in-memory cluster, and acts on them through the handlers of the native API. */
import { create } from "@bufbuild/protobuf";
import { must } from "@kqueuey/base";
import {
  descriptorOf,
  type RpcRequestInit,
  type RpcResponse,
  type RpcSchema,
  type SchemaMethod,
} from "@kqueuey/contract";
import { HANDLERS } from "../src/api/rpc/handlers.ts";
import { context, message } from "./partition-bench.ts";
import { PublishBench } from "./publish-bench.ts";

type Described = RpcResponse<"describeDeadLetters">;
/** A selection as the native API returns it. */
export type Selection = NonNullable<Described["selection"]>;

/** Returns the counts of a description by the name or the kind of their source. */
export function bySource({ sources }: Described): Record<string, number> {
  return Object.fromEntries(sources.map(({ kind, source = kind, count }) => [source, count]));
}

/** A cluster whose queues are created as a native client creates them. */
export class DeadLetterBench extends PublishBench {
  async call<M extends SchemaMethod>(method: M, init: RpcRequestInit<M>): Promise<RpcResponse<M>> {
    const input: RpcSchema<M, "input"> = descriptorOf(method).input;
    const output: RpcSchema<M, "output"> = descriptorOf(method).output;
    const request = create(input, init);
    return create(output, await this.run((broker) => HANDLERS[method](broker, context(), request)));
  }

  /** Creates queues that dead-letter to `store` after one attempt, and the store if it is missing. */
  async share(store: string, sources: readonly string[], partitions = 1): Promise<void> {
    await this.call("createQueue", { queue: store, attributes: { partitions } });
    const attributes = { partitions, deadLetter: { queue: store, maximumReceives: 1 } };
    for (const queue of sources) await this.call("createQueue", { queue, attributes });
  }

  /** Sends the bodies and fails them permanently. Returns their message ids. */
  async kill(queue: string, bodies: readonly string[]): Promise<string[]> {
    const ids: string[] = [];
    for (const body of bodies) {
      const sent = await this.send(queue, [message(body)]);
      ids.push(...sent.map(({ messageId }) => messageId));
    }
    await this.failAll(queue);
    return ids;
  }

  /** Fails every available message permanently, and waits until the dead letters are stored. */
  async failAll(queue: string, failure = "failed"): Promise<void> {
    for (;;) {
      const received = await this.receive(queue, { maxMessages: 1_000 });
      if (received.length === 0) return this.awaitTransfers();
      const release = { delayMs: 0, failure, isFinal: true };
      const entries = received.map(({ receiptHandle }) => ({ receiptHandle, ...release }));
      await this.run((broker) => broker.release(context(), queue, entries));
    }
  }

  letters(request: RpcRequestInit<"describeDeadLetters">): Promise<Described> {
    return this.call("describeDeadLetters", request);
  }

  async select(request: RpcRequestInit<"describeDeadLetters">): Promise<Selection> {
    return must((await this.letters(request)).selection, "the queue has a store");
  }

  /** Returns the sorted bodies of all pages of a peek. */
  async bodies(request: RpcRequestInit<"peekMessages">): Promise<string[]> {
    const bodies: string[] = [];
    const query = create(descriptorOf("peekMessages").input, request);
    for (let after: bigint | undefined = 0n; after !== undefined;) {
      const page: RpcResponse<"peekMessages"> = await this.call("peekMessages", {
        ...query,
        after,
      });
      bodies.push(...page.messages.map(({ body }) => String(body.value)));
      after = page.nextAfter;
    }
    return bodies.sort();
  }

  /** Returns the sorted bodies of all messages in a queue. */
  stored(queue: string): Promise<string[]> {
    return this.bodies({ queue, state: "all", limit: 100 });
  }

  /** Redrives a selection, and returns its task once it has ended. */
  async redrive(
    selection: Selection,
    destination?: string,
  ): Promise<RpcResponse<"listMoveTasks">["tasks"][number] | undefined> {
    const { taskId } = await this.call("startMoveTask", { selection, destination });
    this.cluster.advance(500);
    this.awaitTransfers();
    const { tasks } = await this.call("listMoveTasks", { queue: selection.store });
    return tasks.find((task) => task.taskId === taskId);
  }
}

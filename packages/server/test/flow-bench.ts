/** Builds flows in an in-memory cluster, and lists and redrives them through the handlers of the native API. */
import { must } from "@kqueuey/base";
import type { RpcRequestInit, RpcResponse } from "@kqueuey/contract";
import type { NewMessage } from "../src/broker/broker.ts";
import { DeadLetterBench } from "./dead-letter-bench.ts";
import { context, message } from "./partition-bench.ts";

/** A parent, as the requests name it. */
export interface Flow {
  readonly queue: string;
  readonly messageId: string;
}

type Listed = RpcResponse<"listChildren">["children"];

/** Returns the child for one place of a parent. Its body is its index. */
export function childOf(parent: Flow, index: number, fields: Partial<NewMessage> = {}): NewMessage {
  const place = { queue: parent.queue, id: parent.messageId, index, ...fields.job?.parent };
  return message(String(index), { ...fields, job: { ...fields.job, parent: place } });
}

/** A cluster whose running nodes take turns serving the calls, so that a cursor moves between nodes. */
export class FlowBench extends DeadLetterBench {
  async parent(queue: string, children: number, fields: Partial<NewMessage> = {}): Promise<Flow> {
    const parent = message("parent", { ...fields, job: { children, ...fields.job } });
    return { queue, messageId: must((await this.send(queue, [parent]))[0], "a result").messageId };
  }

  /** Sends a child for each of the first `count` places. */
  async fill(
    parent: Flow,
    queue: string,
    count: number,
    fields?: Partial<NewMessage>,
  ): Promise<void> {
    for (let sent = 0; sent < count; sent += 500) {
      const length = Math.min(500, count - sent);
      await this.send(
        queue,
        Array.from({ length }, (_, at) => childOf(parent, sent + at, fields)),
      );
    }
  }

  /** Acknowledges the next message of a queue, and passes its place on to a follow-up message. */
  async passOn(queue: string, target: string): Promise<void> {
    const { receiptHandle } = must((await this.receive(queue, { maxMessages: 1 }))[0], "a child");
    const heir = { queue: target, message: message("heir", { job: { inheritsParent: true } }) };
    await this.run((broker) =>
      broker.complete(context(), queue, { receiptHandle, messages: [heir] }),
    );
  }

  /** Advances the time until the messages in transit have arrived and the parents have their reports. */
  settle(): void {
    this.awaitTransfers();
    this.cluster.advance(300);
  }

  /** Returns the children of all pages. */
  async list(request: RpcRequestInit<"listChildren"> & Flow): Promise<Listed> {
    const children: Listed = [];
    let cursor = "";
    do {
      const page = await this.call("listChildren", { ...request, cursor });
      children.push(...page.children);
      cursor = page.cursor;
    } while (cursor !== "");
    return children;
  }

  /** Returns the index, the queue and the state of each child. */
  async summary(request: RpcRequestInit<"listChildren"> & Flow): Promise<string[]> {
    const children = await this.list(request);
    return children.map(({ parent, queue, state }) => `${parent?.index} ${queue} ${state}`);
  }

  /** Makes all calls of a redrive. Returns the number of redriven letters, and those that were left by reason. */
  async redriveAll(parent: Flow): Promise<Record<string, number>> {
    const counts: Record<string, number> = { redriven: 0 };
    let cursor = "";
    do {
      const page = await this.call("redriveChildren", { ...parent, cursor });
      for (const { reason, count } of [{ reason: "redriven", count: page.redriven }, ...page.left])
        counts[reason] = (counts[reason] ?? 0) + Number(count);
      cursor = page.cursor;
    } while (cursor !== "");
    return counts;
  }
}

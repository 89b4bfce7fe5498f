/** The process that sends a flow and then acts on it. It repeats each call until the call has succeeded. */
import type { ClusterClient, QueueHandle } from "@kqueuey/client";
import { unfinished } from "@kqueuey/sim";
import { describeStored, type FlowContext, type Stored } from "./flow-context.ts";
import type { Parent } from "./flow-model.ts";
import type { FlowRound } from "./flow-plan.ts";

/** Has one call in flight, so that a fault can be aimed at that call. */
export class FlowOperator {
  readonly context: FlowContext;
  readonly client: ClusterClient;
  readonly parents: QueueHandle;
  readonly #name: string;

  constructor(context: FlowContext, round: FlowRound) {
    const { stack, accessKey } = context;
    this.context = context;
    this.#name = `flow-operator-${round}`;
    this.client = stack.spawn(this.#name).client(accessKey && { accessKey });
    this.parents = this.client.queue(context.queueOf("parents"));
  }

  /** Sends a root, or repeats its call. */
  sendByKey(root: Parent) {
    this.disturb("send");
    return this.context.send(root, () => this.client.fanOut(this.context.fanOutOf(root)));
  }

  repairById(parent: Parent, id: string) {
    const { children } = this.context.fanOutOf(parent);
    this.disturb("send");
    return this.context.send(parent, () =>
      this.client.fanOut({ parent: { queue: this.parents, id }, children }),
    );
  }

  redriveChildren(id: string) {
    this.disturb("redriveChildren");
    return this.parents.redriveChildren(id);
  }

  /** Sometimes loses the response to the next call of `method`. Independent times would rarely meet so short a call. */
  disturb(method: string): void {
    const { stack, random, isRunning } = this.context;
    if (isRunning() && random.chance(1, 3))
      stack.inject({
        kind: "lost-response",
        atMs: 0,
        process: this.#name,
        match: method,
        refuseMs: 0,
      });
  }

  /** Waits until the root has run. `meanwhile` is repeated during the wait. */
  async awaitRun(root: Parent, meanwhile?: () => Promise<unknown>): Promise<void> {
    const { context } = this;
    const hasRun = async () => root.hasFinished ?? void (await meanwhile?.());
    // The root may be released at any moment, and a repair cannot fill the place of a joined parent that has died.
    if (await context.persist(hasRun, ["PARENT_NOT_WAITING", "UNSAFE"])) return;
    const text = `task ${root.number} never ran: ${await this.describe(root)}`;
    context.findings.report("released-parents", unfinished(text));
  }

  peek(root: Parent): Promise<Stored[]> {
    return this.context.peek(this.client, root);
  }

  /** Describes the stored messages of a flow for a finding. */
  async describe(root: Parent): Promise<string> {
    return describeStored((await this.context.attempt(this.peek(root))) ?? []);
  }
}

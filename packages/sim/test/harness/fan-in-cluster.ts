/** A cluster of three sleeping engines and three data groups, in which a test sends parents and ends their children. */
import { must } from "@kqueuey/base";
import type {
  ChildCounts,
  GrantedOutcome,
  JobMessage,
  ParentAddress,
  QueueId,
  ResultView,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest, NodeConfig } from "@kqueuey/replica";
import { GROUP, receiveOf } from "../../../replica/test/engine-inputs.ts";
import { grantOf, jobOf, resultOf, sendJobsOf } from "../../../replica/test/job-commands.ts";
import { TopicCluster } from "./topic-cluster.ts";

/** A parent that has been sent and resolved. */
export interface Parent {
  readonly address: ParentAddress;
  /** The request that resolves its id. */
  readonly lookup: Extract<EngineRequest, { readonly kind: "result" }>;
}

/** The received messages of a queue. */
interface Received {
  readonly grant: GrantedOutcome;
  /** Executes a command in the group that made the grant. */
  execute(command: Uint8Array): EngineReply;
}

export class FanInCluster extends TopicCluster {
  constructor(config: Partial<NodeConfig> = {}) {
    super({}, config, true);
  }

  /** True if no running replica has an unreported block. */
  get hasReportedAll(): boolean {
    return this.nodes.every(
      ({ isUp, engine }) =>
        !isUp ||
        [GROUP, this.home, ...this.others].every(
          (group) => engine.replica(group)?.machine.unreported.isEmpty ?? true,
        ),
    );
  }

  /** Sends a request to a queue, which may be partitioned. */
  ask(queue: QueueId, request: EngineRequest): EngineReply | undefined {
    return this.call(this.node, request, this.groupOf(queue));
  }

  groupOf(queue: QueueId): ParentAddress["group"] {
    return must(this.machine(GROUP).catalogueEntry(queue), "a queue").group;
  }

  /** Sends a parent, and resolves its id as the broker does. */
  sendParent(queueId: QueueId, children: number, options: Partial<JobMessage> = {}): Parent {
    const command = sendJobsOf(queueId, jobOf("parent", { children, ...options }));
    const reply = this.execute(command, this.groupOf(queueId));
    if (reply.kind !== "outcome" || reply.outcome.kind !== "sent")
      throw new Error("expected a send");
    const stored = { queueId: reply.outcome.queueId, sequence: reply.outcome.firstSequence };
    const lookup = { ...resultOf(this.machine(GROUP), stored), queueId };
    return { lookup, address: must(this.resolve({ lookup }).waitingAt, "a waiting parent") };
  }

  /** Sends one child for each index. */
  sendChildren(
    queue: QueueId,
    { address }: Pick<Parent, "address">,
    indexes: readonly number[],
    options: (index: number) => Partial<JobMessage> = () => ({}),
  ): EngineReply | undefined {
    const children = indexes.map((index) =>
      jobOf(`child ${index}`, { place: { index, ...address }, ...options(index) }),
    );
    return this.ask(queue, { kind: "command", command: sendJobsOf(queue, ...children) });
  }

  resolve({ lookup }: Pick<Parent, "lookup">): ResultView {
    const reply = this.ask(lookup.queueId, lookup);
    return must(reply?.kind === "result" ? reply.result : undefined, "a result");
  }

  /** Returns a parent's counts once all endings have been reported. */
  countsOf(parent: Parent): ChildCounts | undefined {
    this.until(() => this.hasReportedAll);
    return this.resolve(parent).children;
  }

  take(queue: QueueId, waitMs = 0): Received {
    const reply = this.ask(queue, receiveOf(queue, waitMs));
    const group = (reply?.kind === "granted" ? reply.group : undefined) ?? this.groupOf(queue);
    return { grant: grantOf(reply), execute: (command) => this.execute(command, group) };
  }
}

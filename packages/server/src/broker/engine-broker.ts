/**
 * The `Broker` implementation on top of this node's engine (the layer that runs the Raft replicas). It turns API calls
 * into commands and reads for the queue's Raft group.
 */

import { usesFanIn } from "@kqueuey/contract";
import type { NodeEngine } from "@kqueuey/replica";
import type { Broker } from "./broker.ts";
import { tryCatchUp } from "./calls/current-metadata.ts";
import { QueueCalls } from "./calls/queue-calls.ts";
import { deleteDeadLetters } from "./dead-letters/deletion.ts";
import { describeDeadLetters } from "./dead-letters/description.ts";
import { sendWithFanIn } from "./fan-in/fan-in-send.ts";
import { cancelFlow } from "./fan-in/flow-cancellation.ts";
import { FlowChildren } from "./fan-in/flow-children.ts";
import { JoiningSender } from "./fan-in/joining-sender.ts";
import { Completions } from "./follow-ups/completions.ts";
import { HealthChecks } from "./health/health-checks.ts";
import { ClusterSearch, type ClusterSearchDeps } from "./inspect/cluster-search.ts";
import { Inspector } from "./inspect/inspector.ts";
import { MessageGroups } from "./inspect/message-groups.ts";
import { getQueueHistory } from "./inspect/queue-samples.ts";
import { listClusterWorkers, listWorkers } from "./inspect/queue-workers.ts";
import { ReceiptActions } from "./leases/receipt-actions.ts";
import { Receiver, type ReceiverDeps } from "./leases/receiver.ts";
import { cancelMessages } from "./message-changes/group-cancellation.ts";
import { MessageChanges } from "./message-changes/message-changes.ts";
import { MessageExports } from "./moves/message-exports.ts";
import { MessageImports } from "./moves/message-imports.ts";
import { MoveTasks } from "./moves/move-tasks.ts";
import { operationsOf } from "./operation-mapping.ts";
import type { MessageOperation } from "./operations.ts";
import { groupsForNewQueue } from "./partitions/new-queue-groups.ts";
import { Publisher, type PublisherDeps } from "./publish/publisher.ts";
import { nodeTopicSource } from "./publish/topic-source.ts";
import { GroupControls } from "./queues/group-controls.ts";
import { QueueAdmin } from "./queues/queue-admin.ts";
import { QueueOperations } from "./queues/queue-operations.ts";
import { QueuePauses } from "./queues/queue-pauses.ts";
import { readResults } from "./results/results.ts";
import { Schedules } from "./schedules/schedules.ts";
import { Sender, type SenderDeps } from "./send/sender.ts";
import type { ClusterSettings } from "./settings/cluster-settings.ts";
import { readClusterStatus } from "./status/cluster-status.ts";
import { TopicCatalogue } from "./topics/topic-catalogue.ts";
import { createTopicOperations, withSubscribedTopics } from "./topics/topic-operations.ts";
import type { TopicDeps } from "./topics/topic-reader.ts";

/** Dependencies of `createEngineBroker`. */
export interface EngineBrokerDeps
  extends SenderDeps,
    ReceiverDeps,
    PublisherDeps,
    Pick<ClusterSearchDeps, "hasSimulatedTime">,
    Pick<TopicDeps, "acceptsCopies"> {
  readonly clusterId: string;
  /** The queue to which this node sends its audit records, if any. */
  readonly auditQueue?: string | undefined;
  /** The replicated settings, which record the paused queues. */
  readonly settings: ClusterSettings;
}

/** Creates the broker of a node. Each subject supplies the operations after which its methods are named. */
export function createEngineBroker(engine: NodeEngine, deps: EngineBrokerDeps): Broker {
  const { host, settings } = deps;
  const calls = new QueueCalls(engine, host);
  const pauses = new QueuePauses({ engine, calls }, settings);
  const admin = new QueueAdmin(calls, {
    pauses,
    groupsForNewQueue: () => groupsForNewQueue(engine, host),
  });
  const inspector = new Inspector(calls, pauses, deps.auditQueue);
  const broker: Broker = withCurrentMetadata(engine, {
    ...messageOperations(calls, deps),
    ...operationsOf(new QueueOperations({ calls, engine, host, settings, admin, pauses })),
    ...operationsOf(new MessageExports(calls, settings)),
    ...operationsOf(new MessageImports(calls, deps)),
    ...operationsOf(new MoveTasks(calls)),
    ...operationsOf(new GroupControls(calls, () => groupsForNewQueue(engine, host))),
    ...operationsOf(new MessageGroups(calls)),
    ...operationsOf(inspector),
    ...operationsOf(new HealthChecks(calls, inspector)),
    ...operationsOf(new ClusterSearch(calls, () => broker, deps)),
    ...operationsOf(new MessageChanges(calls)),
    ...operationsOf(new FlowChildren(calls)),
    ...operationsOf(new Completions(calls, deps)),
    ...operationsOf(new Schedules(calls, deps)),
    ...createTopicOperations(calls, deps),
    describeQueue: withSubscribedTopics((...args) => admin.describe(...args), calls, deps),
    describeDeadLetters: (context, queue, query, access) =>
      describeDeadLetters(calls, context, queue, { query, access }),
    deleteDeadLetters: (...args) => deleteDeadLetters(calls, ...args),
    cancelMessages: (...args) => cancelMessages(calls, ...args),
    cancelFlow: (...args) => cancelFlow(calls, ...args),
    getResult: (...args) => readResults(calls, ...args),
    listWorkers: (...args) => listWorkers(calls, ...args),
    listClusterWorkers: (...args) => listClusterWorkers(calls, ...args),
    getQueueHistory: (...args) => getQueueHistory(engine, host, ...args),
    clusterStatus: async () => readClusterStatus(engine, deps, pauses.names),
  });
  return broker;
}

/** Lets the local replica of group 0 catch up before each operation that reports pauses or names from it. */
function withCurrentMetadata(engine: NodeEngine, broker: Broker): Broker {
  const catchUp = (): Promise<void> => tryCatchUp(engine);
  return {
    ...broker,
    clusterStatus: (...args) => catchUp().then(() => broker.clusterStatus(...args)),
    describeQueue: (...args) => catchUp().then(() => broker.describeQueue(...args)),
    explainMessage: (...args) => catchUp().then(() => broker.explainMessage(...args)),
    getQueueHealth: (...args) => catchUp().then(() => broker.getQueueHealth(...args)),
    listQueues: async (context, options) => {
      if (options.mayHaveSchedules || options.retentionMs !== undefined) await catchUp();
      return broker.listQueues(context, options);
    },
    lockExport: (...args) => catchUp().then(() => broker.lockExport(...args)),
    listQueueStats: (...args) => catchUp().then(() => broker.listQueueStats(...args)),
  };
}

function messageOperations(
  calls: QueueCalls,
  deps: EngineBrokerDeps,
): Pick<Broker, MessageOperation> {
  const sender = new Sender(calls, deps);
  const joiningSender = new JoiningSender(calls, sender);
  const receiver = new Receiver(calls, deps);
  const receipts = new ReceiptActions(calls);
  const publisher = new Publisher(calls, nodeTopicSource(new TopicCatalogue(calls)), deps);
  return {
    publish: (...args) => publisher.publish(...args),
    send: (context, queue, messages) =>
      messages.some(({ job }) => usesFanIn(job))
        ? sendWithFanIn({ calls, sender: joiningSender }, context, queue, messages)
        : sender.send(context, queue, messages),
    sendPacked: (context, queue, bodies) => sender.sendPacked(context, queue, bodies),
    receive: (context, queue, options) => receiver.receive(context, queue, options),
    tombstone: (context, queue, handles, options) =>
      receipts.tombstone(context, queue, handles, options),
    tombstoneRuns: (context, queue, runs) => receipts.tombstoneRuns(context, queue, runs),
    extend: (context, queue, entries, options) => receipts.extend(context, queue, entries, options),
    release: (context, queue, entries, options) =>
      options?.notBegun === true
        ? receipts.releaseUnprocessed(context, queue, entries)
        : receipts.release(context, queue, entries),
  };
}

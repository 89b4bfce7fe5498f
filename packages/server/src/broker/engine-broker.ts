/**
 * The `Broker` implementation on top of this node's engine (the layer that runs the Raft replicas). It turns API calls
 * into commands and reads for the queue's Raft group.
 */
import { SETTING_PREFIX } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { parseNodeInfo } from "../host/node-info.ts";
import type {
  Broker,
  CallContext,
  ClusterStatus,
  Delivery,
  LeaseExtension,
  LeaseRelease,
  MoveTask,
  NewMessage,
  PackedBodies,
  PackedSent,
  QueueDescription,
  ReceiptResult,
  ReceiptRun,
  ReceiveOptions,
  SendResult,
} from "./broker.ts";
import { callEngine, unexpectedReply } from "./engine-call.ts";
import { clusterHealth, knowledgeOf } from "./group-health.ts";
import { Inspector } from "./inspector.ts";
import type { ChangeOutcome, MessageTarget, QueueAccessCheck } from "./job-api.ts";
import { Completions } from "./jobs/completions.ts";
import { MessageChanges } from "./jobs/message-changes.ts";
import { readResult } from "./jobs/results.ts";
import { Schedules } from "./jobs/schedules.ts";
import { ReceiptActions } from "./messages/receipt-actions.ts";
import { Receiver, type ReceiverDeps } from "./messages/receiver.ts";
import { Sender, type SenderDeps } from "./messages/sender.ts";
import { QueueCalls } from "./queue-calls.ts";
import { CATALOGUE } from "./queue-directory.ts";
import { POLICY_ATTRIBUTE, withLocalPolicy } from "./queues/local-policy.ts";
import { MoveTasks } from "./queues/move-tasks.ts";
import { groupsForNewQueue } from "./queues/new-queue-groups.ts";
import { QueueAdmin } from "./queues/queue-admin.ts";
import { getQueueHistory } from "./queues/queue-history.ts";
import { namingUnavailablePartition } from "./queues/queue-partitions.ts";
import { QueuePauses } from "./queues/queue-pauses.ts";
import { clusterIdentity } from "./settings/cluster-identity.ts";
import type { ClusterSettings } from "./settings/cluster-settings.ts";
import { lastBackup } from "./settings/last-backup.ts";
import { zoneOf } from "./settings/zone-settings.ts";

/** Dependencies of `EngineBroker`. */
export interface EngineBrokerDeps extends SenderDeps, ReceiverDeps {
  readonly clusterId: string;
  /** The replicated settings, which record the paused queues. */
  readonly settings: ClusterSettings;
}

/** A facade that delegates each call to the class for its subject. */
export class EngineBroker implements Broker {
  readonly #engine: NodeEngine;
  readonly #deps: EngineBrokerDeps;
  readonly #admin: QueueAdmin;
  readonly #moves: MoveTasks;
  readonly #sender: Sender;
  readonly #receiver: Receiver;
  readonly #receiptActions: ReceiptActions;
  readonly #pauses: QueuePauses;
  readonly #inspector: Inspector;
  readonly #changes: MessageChanges;
  readonly #completions: Completions;
  readonly #schedules: Schedules;
  readonly #calls: QueueCalls;

  constructor(engine: NodeEngine, options: EngineBrokerDeps) {
    this.#engine = engine;
    this.#deps = options;
    const calls = new QueueCalls(engine);
    this.#pauses = new QueuePauses({ engine, calls }, options);
    this.#inspector = new Inspector(calls, this.#pauses, options);
    this.#admin = new QueueAdmin(calls, {
      pauses: this.#pauses,
      groupsForNewQueue: () => groupsForNewQueue(engine, options.after),
    });
    this.#moves = new MoveTasks(calls);
    this.#sender = new Sender(calls, options);
    this.#receiver = new Receiver(calls, options);
    this.#receiptActions = new ReceiptActions(calls);
    this.#changes = new MessageChanges(calls);
    this.#completions = new Completions(calls, options);
    this.#schedules = new Schedules(calls, options);
    this.#calls = calls;
  }

  createQueue(
    context: CallContext,
    name: string,
    options: Parameters<Broker["createQueue"]>[2],
  ): Promise<{ readonly created: boolean }> {
    return this.#withPolicy(name, options.extra[POLICY_ATTRIBUTE], () =>
      this.#admin.create(context, name, options),
    );
  }

  describeQueue(...args: Parameters<Broker["describeQueue"]>): Promise<QueueDescription> {
    return this.#admin.describe(...args);
  }

  async listQueues(
    context: CallContext,
    options: { readonly prefix: string; readonly after: string; readonly limit: number },
  ): Promise<readonly string[]> {
    // Settings are stored as hidden queues, which must not be listed.
    if (options.prefix.startsWith(SETTING_PREFIX)) return [];
    const request = { kind: "list", ...options, caller: context.signal } as const;
    const reply = await callEngine(this.#engine, CATALOGUE, request);
    if (reply.kind !== "listed") throw unexpectedReply(reply);
    return reply.names;
  }

  setQueueAttributes(
    context: CallContext,
    name: string,
    changes: Parameters<Broker["setQueueAttributes"]>[2],
  ): Promise<void> {
    return this.#withPolicy(name, changes.extra[POLICY_ATTRIBUTE], () =>
      this.#admin.set(context, name, changes),
    );
  }

  replaceText(
    context: CallContext,
    queue: string,
    change: Parameters<Broker["replaceText"]>[2],
  ): Promise<boolean> {
    const policy = change.name === POLICY_ATTRIBUTE ? change.to : undefined;
    return this.#withPolicy(queue, policy, () => this.#admin.replaceText(context, queue, change));
  }

  deleteQueue(context: CallContext, name: string): Promise<void> {
    return this.#change(name, this.#admin.delete(context, name));
  }

  purgeQueue(
    context: CallContext,
    name: string,
    options: Parameters<Broker["purgeQueue"]>[2] = {},
  ): Promise<boolean> {
    return this.#change(name, this.#admin.purge(context, name, options.intervalMs));
  }

  pauseQueue(context: CallContext, name: string, isPaused: boolean): Promise<boolean> {
    return this.#change(name, this.#pauses.set(context, name, isPaused));
  }

  peekMessages(...args: Parameters<Broker["peekMessages"]>): ReturnType<Broker["peekMessages"]> {
    return this.#inspector.peekMessages(...args);
  }

  explainMessage(
    ...args: Parameters<Broker["explainMessage"]>
  ): ReturnType<Broker["explainMessage"]> {
    return this.#inspector.explainMessage(...args);
  }

  listQueueStats(
    ...args: Parameters<Broker["listQueueStats"]>
  ): ReturnType<Broker["listQueueStats"]> {
    return this.#inspector.listQueueStats(...args);
  }

  getQueueHistory(context: CallContext, queue: string): ReturnType<Broker["getQueueHistory"]> {
    return getQueueHistory(this.#engine, this.#deps, context, queue);
  }

  startMoveTask(
    context: CallContext,
    queue: string,
    options: Parameters<Broker["startMoveTask"]>[2],
  ): Promise<{ readonly taskId: string }> {
    return this.#moves.start(context, queue, options);
  }

  listMoveTasks(context: CallContext, queue: string): Promise<readonly MoveTask[]> {
    return this.#moves.list(context, queue);
  }

  cancelMoveTask(
    context: CallContext,
    queue: string,
    taskId: string,
  ): Promise<{ readonly moved: number }> {
    return this.#moves.cancel(context, queue, taskId);
  }

  send(
    context: CallContext,
    queue: string,
    messages: readonly NewMessage[],
  ): Promise<readonly SendResult[]> {
    return this.#sender.send(context, queue, messages);
  }

  sendPacked(
    context: CallContext,
    queue: string,
    bodies: PackedBodies,
  ): Promise<PackedSent | readonly SendResult[]> {
    return this.#sender.sendPacked(context, queue, bodies);
  }

  receive(context: CallContext, queue: string, options: ReceiveOptions): Promise<Delivery> {
    return this.#receiver.receive(context, queue, options);
  }

  tombstone(
    context: CallContext,
    queue: string,
    receiptHandles: readonly string[],
  ): Promise<readonly ReceiptResult[]> {
    return this.#receiptActions.tombstone(context, queue, receiptHandles);
  }

  tombstoneRuns(
    context: CallContext,
    queue: string,
    runs: readonly ReceiptRun[],
  ): Promise<readonly ReceiptResult[]> {
    return this.#receiptActions.tombstoneRuns(context, queue, runs);
  }

  extend(
    context: CallContext,
    queue: string,
    entries: readonly LeaseExtension[],
    { revives }: { readonly revives: boolean } = { revives: false },
  ): Promise<readonly ReceiptResult[]> {
    return this.#receiptActions.extend(context, queue, { entries, revives });
  }

  release(
    context: CallContext,
    queue: string,
    entries: readonly LeaseRelease[],
    options?: { readonly notBegun: boolean },
  ): Promise<readonly ReceiptResult[]> {
    if (options?.notBegun === true)
      return this.#receiptActions.releaseUnprocessed(context, queue, entries);
    return this.#receiptActions.release(context, queue, entries);
  }

  cancelMessage(
    context: CallContext,
    queue: string,
    target: MessageTarget,
    checkAccess?: QueueAccessCheck,
  ): Promise<ChangeOutcome> {
    return this.#changes.change(context, queue, { action: "cancel", target, checkAccess });
  }

  rescheduleMessage(
    context: CallContext,
    queue: string,
    { target, delayMs }: Parameters<Broker["rescheduleMessage"]>[2],
  ): Promise<ChangeOutcome> {
    return this.#changes.change(context, queue, { action: "reschedule", target, delayMs });
  }

  retryMessage(
    context: CallContext,
    queue: string,
    messageId: string,
    checkAccess?: QueueAccessCheck,
  ): Promise<ChangeOutcome> {
    return this.#changes.change(context, queue, {
      action: "retry",
      target: { messageId },
      checkAccess,
    });
  }

  complete(...args: Parameters<Broker["complete"]>): ReturnType<Broker["complete"]> {
    return this.#completions.complete(...args);
  }

  getResult(...args: Parameters<Broker["getResult"]>): ReturnType<Broker["getResult"]> {
    return readResult(this.#calls, ...args);
  }

  putSchedule(...args: Parameters<Broker["putSchedule"]>): ReturnType<Broker["putSchedule"]> {
    return this.#schedules.put(...args);
  }

  listSchedules(...args: Parameters<Broker["listSchedules"]>): ReturnType<Broker["listSchedules"]> {
    return this.#schedules.list(...args);
  }

  async deleteSchedule(context: CallContext, queue: string, name: string): Promise<void> {
    await this.#schedules.change(context, queue, { name, action: "delete" });
  }

  pauseSchedule(
    context: CallContext,
    queue: string,
    { name, isPaused }: Parameters<Broker["pauseSchedule"]>[2],
  ): Promise<boolean> {
    return this.#schedules.change(context, queue, { name, action: isPaused ? "pause" : "resume" });
  }

  runSchedule(...args: Parameters<Broker["runSchedule"]>): ReturnType<Broker["runSchedule"]> {
    return this.#schedules.run(...args);
  }

  async clusterStatus(_context: CallContext): Promise<ClusterStatus> {
    const role = this.#engine.replica(CATALOGUE)?.role;
    const reports = this.#engine.reports(this.#deps.monotonicMs());
    const addresses = new Map(this.#engine.members.map(({ id, address }) => [id, address]));
    return {
      clusterId: this.#deps.clusterId,
      leader: role === undefined || role.leader === 0 ? undefined : role.leader,
      term: role?.term ?? 0,
      pausedQueues: this.#pauses.names,
      level: this.#engine.replica(CATALOGUE)?.machine.level ?? 1,
      identity: clusterIdentity(this.#deps.settings),
      lastBackup: lastBackup(this.#deps.settings),
      ...clusterHealth(knowledgeOf(this.#engine, reports)),
      nodes: reports.map((report) => ({
        id: report.id,
        role: report.role,
        clientUrl: report.clientUrl,
        peerAddress: addresses.get(report.id) ?? "",
        appliedIndex: report.applied,
        healthy: report.healthy,
        conditions: report.conditions ?? [],
        ...parseNodeInfo(report.nodeInfo),
        zone: zoneOf(this.#deps.settings, report.id),
      })),
    };
  }

  #withPolicy<T>(queue: string, policy: string | undefined, change: () => Promise<T>): Promise<T> {
    const node = { engine: this.#engine, settings: this.#deps.settings };
    return this.#change(queue, withLocalPolicy(node, { queue, policy }, change));
  }

  #change<T>(queue: string, result: Promise<T>): Promise<T> {
    return result.catch(namingUnavailablePartition(this.#engine, queue));
  }
}

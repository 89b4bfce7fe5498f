/**
 * Creates all clients of a run from its plan. The clients call the cluster and record what they observe in the history.
 */
import { type GroupId, must, type Prng } from "@kqueuey/base";
import type { Partition, QueueId, QueueMachine, QueueView } from "@kqueuey/queue";
import { type CatalogueEntry, isManagedQueue } from "@kqueuey/queue";
import { GROUP, type SimCluster } from "../cluster/cluster.ts";
import { History } from "../history/history.ts";
import { Administrator } from "./administrator.ts";
import { ClientDriver } from "./client-driver.ts";
import { type Client, WorkloadContext } from "./context.ts";
import { startFanInClients } from "./fan-in/fan-in-clients.ts";
import { startJobClients } from "./jobs/job-clients.ts";
import { Mover } from "./mover.ts";
import { Partitioner } from "./partitioner.ts";
import { Pauser } from "./pauser.ts";
import type { WorkloadPlan } from "./plan.ts";
import { createPlannedQueues } from "./planned-queues.ts";
import { Reader } from "./reader.ts";
import { Redriver } from "./redriver.ts";
import { RequestIds } from "./request-ids.ts";
import { startRetentionChanger } from "./retention-changer.ts";
import { Sender } from "./sender.ts";
import { Worker } from "./worker.ts";

/** A client that counts its confirmed messages. */
interface Acknowledged {
  readonly acknowledged: number;
}

const DRAINERS_PER_QUEUE = 3;

/** Controls the clients through the phases of a run: queue creation, load and drain. */
export class Workload {
  readonly history: History = new History();
  readonly #context: WorkloadContext;
  readonly #random: Prng;
  readonly #senders: Sender[] = [];
  #jobSenders: readonly Acknowledged[] = [];
  readonly #workers: Worker[] = [];
  #clients = 0;
  #seen:
    | { readonly machine: QueueMachine; readonly index: number; readonly isEmpty: boolean }
    | undefined;

  constructor(cluster: SimCluster, plan: WorkloadPlan, random: Prng = cluster.random.fork()) {
    this.#random = random;
    this.#context = new WorkloadContext({
      cluster,
      plan,
      driver: new ClientDriver(cluster, this.history, random.fork()),
      random: random.fork(),
    });
  }

  /** Creates the plan's queues. Requires a leader. */
  createQueues(): void {
    createPlannedQueues(this.#context, this.#newClient());
  }

  /** The id of the plan's first queue. */
  get queue(): QueueId {
    return must(this.#context.queues[0], "a created queue").id;
  }

  /** Starts all clients. */
  start(): void {
    const context = this.#context;
    const { readers, administrators, movers, queuePauseMs, partitions, jobs } = context.plan;
    context.isSending = true;
    context.isWellBehaved = false;
    if (jobs === undefined) this.#startSendersAndWorkers();
    else {
      this.#jobSenders = [startJobClients, startFanInClients].flatMap<Acknowledged>((start) =>
        start(context, jobs, () => this.#newClient()),
      );
    }
    for (let i = 0; i < readers; i++) new Reader(context, this.#newClient()).run();
    for (let i = 0; i < administrators; i++) new Administrator(context, this.#newClient()).run();
    for (let i = 0; i < movers; i++) new Mover(context, this.#newClient()).run();
    if (queuePauseMs !== undefined) new Pauser(context, this.#newClient(), queuePauseMs).run();
    if (partitions !== undefined) new Partitioner(context, this.#newClient(), partitions).run();
    startRetentionChanger(context, () => this.#newClient());
    if (context.plan.hasRedriver !== true) return;
    const redriver = new Redriver(context, this.#newClient());
    this.#senders.push(redriver.sender);
    redriver.run();
  }

  #startSendersAndWorkers(): void {
    const context = this.#context;
    const { senders, workers } = context.plan;
    for (let i = 0; i < senders; i++) this.#senders.push(new Sender(context, this.#newClient()));
    for (let i = 0; i < workers; i++) this.#workers.push(new Worker(context, this.#newClient()));
    for (const client of [...this.#senders, ...this.#workers]) client.run();
  }

  /** Stops all clients except the workers. */
  stopSending(): void {
    this.#context.isSending = false;
  }

  /** See `WorkloadContext.suspend`. */
  suspend(): () => void {
    return this.#context.suspend();
  }

  /** Stops all misbehaviour and adds workers, so that the backlog drains quickly. */
  drain(): void {
    const context = this.#context;
    context.isWellBehaved = true;
    const queues = context.queues.length + context.temporary.length;
    for (let i = 0; i < queues * DRAINERS_PER_QUEUE; i++) {
      const worker = new Worker(context, this.#newClient());
      this.#workers.push(worker);
      worker.run();
    }
  }

  /** True when no sender, administrator or mover is waiting for a response. */
  get quiet(): boolean {
    return this.#context.busy === 0;
  }

  /** Whether the queues in use that belong to the machine's group have no messages and no schedules. */
  isEmpty(machine: QueueMachine, group: GroupId = GROUP): boolean {
    const { queues, temporary } = this.#context;
    const seen = this.#seen;
    // The result is cached because this is called after every simulated event, and most events change nothing.
    if (seen?.machine === machine && seen.index === machine.appliedIndex) return seen.isEmpty;
    const hasRemnants = machine.transfers.remnants().length > 0;
    const hasRuns = [...machine.jobs.registry.lanes.values()].some(({ size }) => size > 0);
    const isEmpty =
      !hasRemnants &&
      !hasRuns &&
      machine.unreported.isEmpty &&
      unfinishedManagedQueues(machine).length === 0 &&
      [...queues, ...temporary].every((queue) => {
        if (queue.jobs !== undefined && (machine.jobs.counts(queue.id)?.schedules ?? 0) > 0)
          return false;
        if (queue.isRouted === true) return viewsOf(queue.id, machine).every(hasNoMessages);
        return queue.group !== group || hasNoMessages(machine.describe(queue.id));
      });
    this.#seen = { machine, index: machine.appliedIndex, isEmpty };
    return isEmpty;
  }

  /** Returns the sealed partitions of the queues in use that the short drain windows must eventually retire. */
  unretired({ remoteQueues }: QueueMachine): Partition[] {
    const { queues, temporary, plan, keptForBatchKeys } = this.#context;
    if (plan.partitions?.drainWindows === undefined) return [];
    const inUse = new Set<QueueId | undefined>([...queues, ...temporary].map(({ id }) => id));
    for (const id of keptForBatchKeys) inUse.delete(id);
    return [...remoteQueues.draining.values()].filter(({ queueId }) =>
      inUse.has(remoteQueues.parentOf(queueId)),
    );
  }

  /** Describes the remaining work, for the report of a liveness violation. */
  describePending(): string {
    const { queues, temporary, cluster } = this.#context;
    const machines = cluster.activeGroups.flatMap(
      (group) => cluster.leadingReplica(group)?.machine ?? [],
    );
    const rest = [...queues, ...temporary].map(({ id, name }) => {
      const views = machines.flatMap((machine) => viewsOf(id, machine));
      const counts = views.map(
        (view) => `${view.available}/${view.inFlight}/${view.delayed}/${view.outbox}`,
      );
      return `${name}: ${counts.join(" + ") || "no leader"}`;
    });
    const metadata = cluster.leadingReplica()?.machine;
    for (const { queueId, stage } of metadata === undefined ? [] : this.unretired(metadata)) {
      rest.push(`partition ${queueId} is still ${stage}`);
    }
    for (const { name, state } of metadata === undefined ? [] : unfinishedManagedQueues(metadata)) {
      rest.push(`${name} is still ${state}`);
    }
    return `clients idle: ${this.quiet}, available/in flight/delayed/outbox ${rest.join(", ")}`;
  }

  /** The number of successful tombstones so far. */
  get tombstones(): number {
    return this.#workers.reduce((sum, worker) => sum + worker.tombstones, 0);
  }

  /** The number of acknowledged messages so far. */
  get acknowledged(): number {
    const senders = [...this.#senders, ...this.#jobSenders];
    return senders.reduce((sum, sender) => sum + sender.acknowledged, 0);
  }

  /** The number of messages rejected because the disk was full. */
  get rejected(): number {
    return this.#senders.reduce((sum, sender) => sum + sender.rejected, 0);
  }

  #newClient(): Client {
    this.#clients += 1;
    const random = this.#random.fork();
    return { number: this.#clients, ids: new RequestIds(random.nextU32()), random };
  }
}

/** Describes a queue, or its partitions, as far as they are in the machine's group. */
function viewsOf(queue: QueueId, machine: QueueMachine): QueueView[] {
  const ids = machine.queueIds().filter((id) => (machine.partitions.parentOf(id) ?? id) === queue);
  return ids.flatMap((id) => machine.describe(id) ?? []);
}

function hasNoMessages(view: QueueView | undefined): boolean {
  return view !== undefined && view.available + view.inFlight + view.delayed + view.outbox === 0;
}

/** Returns the managed dead-letter queues whose creation or deletion the leader has yet to complete. */
function unfinishedManagedQueues(machine: QueueMachine): CatalogueEntry[] {
  return machine.unfinished(Number.POSITIVE_INFINITY).filter(({ name }) => isManagedQueue(name));
}

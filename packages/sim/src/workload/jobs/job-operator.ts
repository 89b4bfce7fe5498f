/**
 * A simulated client that cancels, reschedules and retries single messages, redrives dead letters, purges queues and
 * changes their job attributes. It finds its messages by peeking at the leaders, so a message may have changed by the
 * time the command arrives.
 */
import { encodeRemoveMessages, firstLevelWith, TASK_ID_BYTES } from "@kqueuey/queue";
import {
  cancelMoveRequest,
  purgeRequest,
  setRequest,
  startMoveRequest,
} from "../admin-requests.ts";
import { destinationOf, type KnownQueue, type Request } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import { drawRedrivePlan } from "../redrive-plans.ts";
import { drawSettings, withCostRates } from "./draw-jobs.ts";
import { DELAYS_MS, SLOTS } from "./job-maker.ts";
import { attributesOf, changeRequest, jobRequest } from "./job-requests.ts";
import { type PeekedMessage, peekAtLeaders } from "./peek-at-leaders.ts";

const PEEK_LIMIT = 20;

/** Acts on random messages and queues until the workload stops sending. */
export class JobOperator {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  #exported: readonly PeekedMessage[] = [];
  #started: { readonly source: KnownQueue; readonly taskId: Uint8Array } | undefined;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  run(): void {
    this.#context.keepActing(this.#client, (done) => {
      const request = this.#nextRequest();
      if (request === undefined) done();
      else this.#context.submit(this.#client, request, done);
    });
  }

  #nextRequest(): Request | undefined {
    const { random, ids } = this.#client;
    const { queues, plan, writesOldData } = this.#context;
    const queue = random.pick(queues);
    const isPartitionable = queue.jobs?.isPartitionable === true;
    if (random.chance(plan.jobs?.rates.settings ?? 0, 10_000)) {
      const drawn = drawSettings(random, { isFifo: queue.fifo !== undefined, isPartitionable });
      const hasCosts =
        this.#context.allowsGroupControls && happens(this.#client, plan.jobs?.rates.cost);
      const settings = hasCosts ? withCostRates(drawn) : drawn;
      return setRequest(queue, { jobs: attributesOf(settings, writesOldData) }, ids.next());
    }
    const { purge = 0, redrive = 0, removal = 0 } = plan.jobs?.rates ?? {};
    if (purge > 0 && random.chance(purge, 10_000))
      return purgeRequest(queue, ids.next(), undefined);
    if (redrive > 0 && random.chance(redrive, 10_000)) return this.#redrive(queue);
    if (removal > 0 && random.chance(removal, 10_000)) return this.#remove(queue);
    const delayMs = random.pick(DELAYS_MS);
    const action = random.pick(["cancel", "cancel", "reschedule", "reschedule", "retry"] as const);
    if (queue.fifo === undefined && random.chance(1, 6)) {
      const slot = random.pick(SLOTS);
      const request = changeRequest(
        queue,
        { action, delayMs, message: slot },
        ids.next(),
        writesOldData,
      );
      const operation = {
        kind: "job",
        action: `${action} slot ${slot}`,
        queue: queue.name,
      } as const;
      return { ...request, operation, ...destinationOf(queue) };
    }
    const messages = this.#peek(queue);
    if (messages.length === 0) return undefined;
    const { partition, sequence: message, sourceQueue } = random.pick(messages);
    const retries = sourceQueue !== undefined && random.chance(3, 4);
    const change = { action: retries ? "retry" : action, delayMs, message } as const;
    return changeRequest(partition, change, ids.next(), writesOldData);
  }

  /** Cancels the last redrive, or starts one in a partition of the queue that has a dead letter. */
  #redrive(queue: KnownQueue): Request | undefined {
    const { random, ids } = this.#client;
    if (this.#started !== undefined && random.chance(1, 6))
      return cancelMoveRequest(this.#started.source, this.#started.taskId, ids.next());
    const source = this.#peek(queue).find(
      ({ sourceQueue }) => sourceQueue !== undefined,
    )?.partition;
    // The model does not predict which group a task takes while a limit has parked some groups of a FIFO queue.
    if (source === undefined || queue.fifo !== undefined) return undefined;
    const taskId = Uint8Array.from({ length: TASK_ID_BYTES }, () => random.between(0, 255));
    this.#started = { source, taskId };
    const plan = drawRedrivePlan(this.#context, random, source);
    const options = { taskId, destination: undefined, perSecond: undefined, plan };
    return startMoveRequest(source, options, ids.next());
  }

  /** Removes the messages of the previous read, which workers and senders have had time to change. */
  #remove(queue: KnownQueue): Request | undefined {
    const { random, ids } = this.#client;
    const exported = this.#exported;
    this.#exported = this.#peek(queue);
    if (exported.length === 0) return undefined;
    const { partition } = random.pick(exported);
    const level = this.#context.cluster.leadingReplica(partition.group)?.machine.level ?? 0;
    if (level < firstLevelWith("exportsMessages")) return undefined;
    const messages = exported.filter((each) => each.partition.id === partition.id);
    const { requestKey: _, ...request } = jobRequest(
      "remove",
      partition,
      ids.next(),
      (writer, { queueId }) => encodeRemoveMessages(writer, { queueId, messages }),
    );
    return request;
  }

  #peek(queue: KnownQueue): PeekedMessage[] {
    return peekAtLeaders(this.#context.cluster, queue, PEEK_LIMIT);
  }
}

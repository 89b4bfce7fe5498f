/** The part of `Broker` that creates, lists, changes and deletes queues. */
import { KQueueyError } from "@kqueuey/contract";
import { RETENTION_OFF_MS, SETTING_PREFIX } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import { checkAccessPolicy, checkIsNotManaged } from "../attributes/attempts.ts";
import { POLICY_ATTRIBUTE, withLocalPolicy } from "../attributes/local-policy.ts";
import type { Broker, CallContext } from "../broker.ts";
import { callEngine, unexpectedReply } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { checkHasNoSources } from "../dead-letters/dead-letter-sources.ts";
import { namingUnavailablePartition } from "../partitions/queue-partitions.ts";
import type { ClusterSettings } from "../settings/cluster-settings.ts";
import type { QueueAdmin } from "./queue-admin.ts";
import type { QueuePauses } from "./queue-pauses.ts";

/** Dependencies of `QueueOperations`. */
export interface QueueOperationsDeps {
  readonly engine: NodeEngine;
  readonly calls: QueueCalls;
  readonly host: Host;
  readonly settings: ClusterSettings;
  readonly admin: QueueAdmin;
  readonly pauses: QueuePauses;
}

/**
 * Serves the broker's calls on whole queues. A change of a policy waits until this node has applied it, and the error
 * of a change names the partition that is unavailable.
 */
export class QueueOperations {
  readonly #deps: QueueOperationsDeps;

  constructor(deps: QueueOperationsDeps) {
    this.#deps = deps;
  }

  async createQueue(
    context: CallContext,
    name: string,
    options: Parameters<Broker["createQueue"]>[2],
  ): Promise<{ readonly created: boolean }> {
    checkIsNotManaged(name);
    return await this.#withPolicy(name, options.extra[POLICY_ATTRIBUTE], () =>
      this.#deps.admin.create(context, name, options),
    );
  }

  async listQueues(
    context: CallContext,
    { mayHaveSchedules, retentionMs, ...options }: Parameters<Broker["listQueues"]>[1],
  ): Promise<readonly string[]> {
    // Settings are stored as hidden queues, which must not be listed.
    if (options.prefix.startsWith(SETTING_PREFIX)) return [];
    if (retentionMs !== undefined) {
      const machine = this.#deps.engine.replica(METADATA_GROUP)?.machine;
      if (machine === undefined)
        throw new KQueueyError("UNAVAILABLE", "this node has not loaded the queues yet: try again");
      const storedMs = retentionMs === 0 ? RETENTION_OFF_MS : retentionMs;
      return machine.namesWithRetention(storedMs, options).slice(0, options.limit);
    }
    const scheduled = mayHaveSchedules
      ? this.#deps.engine.replica(METADATA_GROUP)?.machine.jobs.registry.queueNames()
      : undefined;
    if (scheduled !== undefined) {
      const { prefix, after, limit } = options;
      return scheduled.filter((name) => name > after && name.startsWith(prefix)).slice(0, limit);
    }
    const request = { kind: "list", ...options, caller: context.signal } as const;
    const reply = await callEngine(this.#deps.engine, METADATA_GROUP, request);
    if (reply.kind !== "listed") throw unexpectedReply(reply);
    return reply.names;
  }

  setQueueAttributes(
    context: CallContext,
    name: string,
    changes: Parameters<Broker["setQueueAttributes"]>[2],
  ): Promise<void> {
    return this.#withPolicy(name, changes.extra[POLICY_ATTRIBUTE], () =>
      this.#deps.admin.set(context, name, changes),
    );
  }

  replaceText(
    context: CallContext,
    queue: string,
    change: Parameters<Broker["replaceText"]>[2],
  ): Promise<boolean> {
    const policy = change.name === POLICY_ATTRIBUTE ? change.to : undefined;
    return this.#withPolicy(queue, policy, () =>
      this.#deps.admin.replaceText(context, queue, change),
    );
  }

  async deleteQueue(
    context: CallContext,
    name: string,
    options: Parameters<Broker["deleteQueue"]>[2] = {},
  ): Promise<void> {
    if (options.unlessInUse) await checkHasNoSources(this.#deps.calls, context, name, options);
    await this.#change(name, this.#deps.admin.delete(context, name));
  }

  purgeQueue(
    context: CallContext,
    name: string,
    options: Parameters<Broker["purgeQueue"]>[2] = {},
  ): Promise<boolean> {
    return this.#change(name, this.#deps.admin.purge(context, name, options.intervalMs));
  }

  pauseQueue(context: CallContext, name: string, isPaused: boolean): Promise<boolean> {
    return this.#change(name, this.#deps.pauses.set(context, name, isPaused));
  }

  async #withPolicy<T>(
    queue: string,
    policy: string | undefined,
    change: () => Promise<T>,
  ): Promise<T> {
    checkAccessPolicy(queue, policy);
    return await this.#change(queue, withLocalPolicy(this.#deps, { queue, policy }, change));
  }

  #change<T>(queue: string, result: Promise<T>): Promise<T> {
    return result.catch(namingUnavailablePartition(this.#deps.engine, queue));
  }
}

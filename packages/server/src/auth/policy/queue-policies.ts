/**
 * Looks up the access policy of a queue in this node's replica and caches it in compiled form, so that a policy is
 * parsed again only when it changes.
 */
import type { GroupId } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../../broker/queue-directory.ts";
import { PolicyEvaluator, type PolicyResource } from "./policy-evaluator.ts";

/** The maximum number of cached queues. */
const CACHE_MAX = 20_000;

interface CacheEntry {
  readonly group: GroupId;
  readonly machine: unknown;
  readonly changes: number;
  readonly text: string | undefined;
  readonly evaluator: PolicyEvaluator | undefined;
}

/** Looks up the compiled policy of a queue. */
export class QueuePolicies {
  readonly #engine: Pick<NodeEngine, "replica">;
  readonly #identity: Omit<PolicyResource, "queue">;
  readonly #cache = new Map<string, CacheEntry>();

  constructor(engine: Pick<NodeEngine, "replica">, identity: Omit<PolicyResource, "queue">) {
    this.#engine = engine;
    this.#identity = identity;
  }

  /** The policy of `queue`, or undefined if the queue has none or does not exist. */
  readonly of = (queue: string): PolicyEvaluator | undefined => {
    const cached = this.#cache.get(queue);
    const machine = cached === undefined ? undefined : this.#engine.replica(cached.group)?.machine;
    if (cached === undefined || machine === undefined) return this.#refresh(queue, cached);
    // Installing a snapshot replaces the state machine and resets its change counter, so both are compared.
    const isSame = machine === cached.machine && machine.queueChanges === cached.changes;
    return isSame ? cached.evaluator : this.#refresh(queue, cached);
  };

  #refresh(queue: string, cached: CacheEntry | undefined): PolicyEvaluator | undefined {
    const entry = this.#engine.replica(CATALOGUE)?.machine.findQueue(queue);
    const machine = entry && this.#engine.replica(entry.group)?.machine;
    if (entry === undefined || machine === undefined) return undefined;
    const text = machine.describe(entry.queueId)?.extra.get("Policy");
    const evaluator = text === cached?.text ? cached?.evaluator : this.#compile(text, queue);
    if (this.#cache.size >= CACHE_MAX) this.#cache.clear();
    const { group } = entry;
    this.#cache.set(queue, {
      group,
      machine,
      changes: machine.queueChanges,
      text,
      evaluator,
    });
    return evaluator;
  }

  #compile(text: string | undefined, queue: string): PolicyEvaluator | undefined {
    return text === undefined ? undefined : new PolicyEvaluator(text, { ...this.#identity, queue });
  }
}

/**
 * Looks up the access policy of a queue in this node's replica of group 0 and caches it in compiled form, so that a
 * policy is parsed again only when it changes.
 */

import { ownerOfManagedQueue } from "@kqueuey/contract";
import type { NodeEngine } from "@kqueuey/replica";
import { localPolicy } from "../../broker/queues/local-policy.ts";
import { PolicyEvaluator, type PolicyResource } from "./policy-evaluator.ts";

/** The maximum number of cached policies. */
const CACHE_MAX = 20_000;

interface CacheEntry {
  readonly text: string;
  readonly evaluator: PolicyEvaluator;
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

  /** The policy of a queue, if it exists and has one. A managed dead-letter queue has the policy of its owner. */
  readonly of = (name: string): PolicyEvaluator | undefined => {
    const queue = ownerOfManagedQueue(name) ?? name;
    const text = localPolicy(this.#engine, queue);
    if (text === undefined) return undefined;
    const cached = this.#cache.get(queue);
    if (cached?.text === text) return cached.evaluator;
    const evaluator = new PolicyEvaluator(text, { queue, ...this.#identity });
    if (this.#cache.size >= CACHE_MAX) this.#cache.clear();
    this.#cache.set(queue, { text, evaluator });
    return evaluator;
  };
}

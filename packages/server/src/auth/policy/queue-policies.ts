/**
 * Looks up the access policy of a queue or topic in a replica of group 0 and caches it in compiled form, so that a
 * policy is parsed again only when it changes.
 */

import { ownerOfManagedQueue } from "@kqueuey/contract";
import { type QueueMachine, storedTopicName } from "@kqueuey/queue";
import { POLICY_ATTRIBUTE } from "../../broker/attributes/local-policy.ts";
import type { Operation } from "../../broker/operations.ts";
import type { ServerConfig } from "../../config/spec.ts";
import { PolicyEvaluator } from "./policy-evaluator.ts";

/** The maximum number of cached policies. */
const CACHE_MAX = 20_000;

interface CacheEntry {
  readonly text: string;
  readonly evaluator: PolicyEvaluator;
}

type Identity = Pick<ServerConfig, "sqsAccount" | "sqsRegion">;

/** Looks up the compiled policy of a queue or topic. */
export class QueuePolicies {
  readonly #identity: Identity;
  readonly #caches = { sqs: new Map<string, CacheEntry>(), sns: new Map<string, CacheEntry>() };

  constructor(identity: Identity) {
    this.#identity = identity;
  }

  /** The policy of a queue or topic, if it has one. A managed dead-letter queue has the policy of its owner. */
  of(
    metadata: QueueMachine | undefined,
    given: string,
    on: Operation["on"],
  ): PolicyEvaluator | undefined {
    const isTopic = on === "topic";
    const name = isTopic ? given : (ownerOfManagedQueue(given) ?? given);
    const entry = metadata?.findQueue(isTopic ? storedTopicName(name) : name);
    const text = entry && metadata?.extraAttribute(entry.queueId, POLICY_ATTRIBUTE);
    if (text === undefined) return undefined;
    const service = isTopic ? "sns" : "sqs";
    const cache = this.#caches[service];
    const cached = cache.get(name);
    if (cached?.text === text) return cached.evaluator;
    const { sqsAccount: account, sqsRegion: region } = this.#identity;
    const evaluator = new PolicyEvaluator(text, { account, region, service, name });
    if (cache.size >= CACHE_MAX) cache.clear();
    cache.set(name, { text, evaluator });
    return evaluator;
  }
}

/**
 * Caches the compiled access policies of queues from this node's replica. A policy is parsed again only when it
 * changes.
 */
import type { GroupId } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../broker/queue-directory.ts";
import { PolicyJudge, type PolicyPlace } from "./policy-judge.ts";

/** The maximum number of cached queues. */
const REMEMBERED_MAX = 20_000;

interface Remembered {
  readonly group: GroupId;
  readonly machine: unknown;
  readonly changes: number;
  readonly text: string | undefined;
  readonly judge: PolicyJudge | undefined;
}

/** Looks up the compiled policy of a queue. */
export class QueuePolicies {
  readonly #engine: Pick<NodeEngine, "replica">;
  readonly #identity: Omit<PolicyPlace, "queue">;
  readonly #remembered = new Map<string, Remembered>();

  constructor(engine: Pick<NodeEngine, "replica">, identity: Omit<PolicyPlace, "queue">) {
    this.#engine = engine;
    this.#identity = identity;
  }

  /** The policy of `queue`, or undefined if the queue has none or does not exist. */
  readonly of = (queue: string): PolicyJudge | undefined => {
    const known = this.#remembered.get(queue);
    const machine = known === undefined ? undefined : this.#engine.replica(known.group)?.machine;
    if (known === undefined || machine === undefined) return this.#look(queue, known);
    // Installing a snapshot replaces the state machine and resets its change counter, so both are compared.
    const isSame = machine === known.machine && machine.queueChanges === known.changes;
    return isSame ? known.judge : this.#look(queue, known);
  };

  #look(queue: string, known: Remembered | undefined): PolicyJudge | undefined {
    const entry = this.#engine.replica(CATALOGUE)?.machine.findQueue(queue);
    const machine = entry && this.#engine.replica(entry.group)?.machine;
    if (entry === undefined || machine === undefined) return undefined;
    const text = machine.describe(entry.queueId)?.extra.get("Policy");
    const judge = text === known?.text ? known?.judge : this.#read(text, queue);
    if (this.#remembered.size >= REMEMBERED_MAX) this.#remembered.clear();
    const { group } = entry;
    this.#remembered.set(queue, { group, machine, changes: machine.queueChanges, text, judge });
    return judge;
  }

  #read(text: string | undefined, queue: string): PolicyJudge | undefined {
    return text === undefined ? undefined : new PolicyJudge(text, { ...this.#identity, queue });
  }
}

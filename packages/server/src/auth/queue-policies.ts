/** The access policies of queues, as this node knows them: read once for each change. */
import type { GroupId } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../broker/queue-directory.ts";
import { PolicyJudge, type PolicyPlace } from "./policy-judge.ts";

/** Queues remembered. */
const REMEMBERED_MAX = 20_000;

interface Remembered {
  readonly group: GroupId;
  readonly machine: unknown;
  readonly changes: number;
  readonly text: string | undefined;
  readonly judge: PolicyJudge | undefined;
}

export class QueuePolicies {
  readonly #engine: Pick<NodeEngine, "replica">;
  readonly #identity: Omit<PolicyPlace, "queue">;
  readonly #remembered = new Map<string, Remembered>();

  constructor(engine: Pick<NodeEngine, "replica">, identity: Omit<PolicyPlace, "queue">) {
    this.#engine = engine;
    this.#identity = identity;
  }

  /** Undefined for a queue that has none, or is not there. */
  readonly of = (queue: string): PolicyJudge | undefined => {
    const known = this.#remembered.get(queue);
    const machine = known === undefined ? undefined : this.#engine.replica(known.group)?.machine;
    if (known === undefined || machine === undefined) return this.#look(queue, known);
    // A copy that came from another node is another machine, which counts anew.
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

/** The state that the parts of the dead-letter application share, and its audit of the queues against the ledger. */
import type { Prng } from "@kqueuey/base";
import type { ClusterClient, DeadLetterSelection, PeekedMessage } from "@kqueuey/client";
import { stream } from "@kqueuey/sim";
import type { Check, Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { LetterLedger, labelIn } from "./letter-ledger.ts";
import type { LetterFeature, LetterPlan } from "./letter-plan.ts";

/**
 * `alpha` and `beta` share the dead-letter queue `store`, and `gamma` has the managed queue `managed`. Redrives that
 * name a destination use `spare`. The copies of the topic `events` are too large for `alpha`, and go to `store` as dead
 * letters. The store itself subscribes to the topic `news`, whose copies are live messages.
 */
export type Role = (typeof QUEUE_ROLES)[number] | "events" | "news";

/** The messages that a read has found, by their labels. */
export type Found = ReadonlyMap<string, PeekedMessage>;

/** The ledger and the cluster have diverged, so the application's later checks would only repeat the violation. */
export class Divergence extends Error {}

/** The name of the process that makes the application's calls. */
export const OPERATOR = "letter-operator";

const QUEUE_ROLES = ["alpha", "beta", "gamma", "store", "managed", "spare"] as const;
const PEEK_LIMIT = 100;

/** The shared state of one run. */
export class LetterContext {
  readonly stack: StackCluster;
  readonly plan: LetterPlan;
  readonly random: Prng;
  /** It has all rights. */
  readonly client: ClusterClient;
  readonly ledger: LetterLedger = new LetterLedger();
  readonly #findings: Findings;

  constructor(stack: StackCluster, plan: LetterPlan, findings: Findings, seed: number) {
    this.stack = stack;
    this.plan = plan;
    this.random = stream(seed, "dead letters");
    this.client = stack.spawn(OPERATOR).client();
    this.#findings = findings;
  }

  nameOf(role: Role): string {
    return `letters-${role === "managed" ? "gamma.dead" : role}${this.plan.isFifo ? ".fifo" : ""}`;
  }

  /** Counts a feature whose effect has been checked. */
  count(feature: LetterFeature): void {
    this.#findings.add(feature);
  }

  /** Reports a violation, and ends the application. */
  fail(check: Check, observed: Parameters<Findings["report"]>[1]): never {
    this.#findings.report(check, observed);
    throw new Divergence();
  }

  /** Reads all messages of a queue or a selection. */
  async read(from: string | DeadLetterSelection): Promise<PeekedMessage[]> {
    const options = {
      limit: PEEK_LIMIT,
      ...(typeof from === "string" && { state: "all" as const }),
    };
    let page = await this.client.peekMessages(from, options);
    const messages = [...page.messages];
    while (page.nextAfter !== undefined) {
      page = await this.client.peekMessages(from, { after: page.nextAfter, ...options });
      messages.push(...page.messages);
    }
    return messages;
  }

  /** Reads one queue. */
  async find(queue: string): Promise<Found> {
    return new Map((await this.read(queue)).map((each) => [labelIn(each.text), each]));
  }

  /** Reports a violation of `check` unless every queue has exactly the messages that the ledger has for it. */
  async audit(check: Check, after: string): Promise<void> {
    const queues = QUEUE_ROLES.map((role) => this.nameOf(role));
    const differences = await Promise.all(queues.map((queue) => this.compare(queue)));
    const found = differences.filter((each) => each !== undefined);
    if (found.length > 0) this.fail(check, `after ${after}, ${found.join(", and ")}`);
  }

  /** Describes how a queue differs from the ledger, or returns undefined if it does not. */
  async compare(queue: string): Promise<string | undefined> {
    const actual = (await this.read(queue)).map(({ text, isDeadLetter, deadLetterSource }) =>
      describe(labelIn(text), isDeadLetter === true, deadLetterSource),
    );
    const expected = this.ledger
      .in(queue)
      .map(({ label, owner }) =>
        describe(label, owner !== undefined, owner?.isDeleted === false ? owner.name : undefined),
      );
    const difference = differenceOf(actual, expected);
    return difference && `${queue} ${difference}`;
  }
}

/** Describes how two lists differ apart from their order, or returns undefined if they do not. */
export function differenceOf(
  actual: readonly string[],
  expected: readonly string[],
): string | undefined {
  const missing = [...expected];
  const surplus = actual.filter((each) => {
    const at = missing.indexOf(each);
    if (at >= 0) missing.splice(at, 1);
    return at < 0;
  });
  if (missing.length + surplus.length === 0) return undefined;
  return `lacks [${missing.join(", ")}] and has [${surplus.join(", ")}] instead`;
}

function describe(label: string, isDeadLetter: boolean, source: string | undefined): string {
  if (!isDeadLetter && source === undefined) return `${label} (live)`;
  return `${label} (${isDeadLetter ? "dead letter" : "live"} of ${source ?? "a deleted source"})`;
}

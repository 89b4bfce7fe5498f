/**
 * The random choices of one program. Each seed turns on only some features and queues (swarm testing), so that its
 * steps meet each other often.
 */
import { Prng } from "@kqueuey/base";
import type { MessageOptions } from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import type { Step } from "../step.ts";
import { DURATIONS } from "../timing.ts";
import { JOBS, OTHER_QUEUES, PARENTS, type QueueRole } from "./queue-roles.ts";

/** The features that a seed turns on or off. */
export const FEATURES = [
  "dead-letters",
  "delays",
  "expiry",
  "fan-in",
  "follow-ups",
  "holds",
  "keys",
  "limits",
  "max-length",
  "moves",
  "priorities",
  "removal",
  "results",
  "retention",
  "schedules",
  "slots",
  "sqs",
  "tenants",
  "unique-slots",
  "workers",
] as const;

/**
 * The combinations in which a cluster is known to differ from one node. They are defects and not freedoms. Programs
 * leave them out by default, and docs/internals/equivalence.md describes each.
 */
export const KNOWN_DIFFERENCES = ["late-group-limits", "slots-across-groups"] as const;

/** The name of a feature or a known difference. */
export type Feature = (typeof FEATURES | typeof KNOWN_DIFFERENCES)[number];

/** Produces the steps that exercise one operation or scenario. */
export interface Generator {
  /** The relative frequency, as an integer. */
  readonly weight: number;
  readonly needs?: readonly Feature[];
  /** Returns no steps if the program has nothing to which the operation applies. */
  readonly generate: (choices: Choices) => readonly Step[];
}

/** A kind of program. Each kind has its own generators, so changing one leaves the others' programs as they are. */
export interface ProgramKind {
  readonly name: string;
  /** Every generator, by the name of its operation, action or scenario. */
  readonly generators: Readonly<Record<string, Generator>>;
  /** The product's operations and actions that must have an effect in some program of the full suite. */
  readonly required: readonly string[];
  openingSteps(choices: Choices): Step[];
  closingSteps(choices: Choices): Step[];
}

/** A message that a step can name. */
export interface Target {
  readonly queue: string;
  readonly label: string;
}

/** A message to send. Its body is its label. */
export interface LabelledMessage extends MessageOptions {
  readonly body: string;
}

/** A message and the queue to which it is sent. */
export interface AddressedMessage {
  readonly queue: string;
  readonly message: LabelledMessage;
}

/** A parent that the program has sent, with the children that it first had. */
export interface Parent {
  readonly message: LabelledMessage & { readonly key: string };
  readonly children: readonly AddressedMessage[];
}

/** Steps pick from this many of the latest messages, because older ones are mostly gone. */
const RECENT = 8;
/** The last digits of the seeds with unique sends. In the other seeds, every send to a slot replaces. */
const UNIQUE_DIGITS = [0, 4, 5, 9];
/** The seeds with parents leave these remainders when they are divided by 7. */
const FAN_IN_REMAINDERS = [4, 5, 6];
/** The seeds that control message groups and have costs leave these remainders when they are divided by 11. */
const TENANT_REMAINDERS = [3, 6, 7, 9, 10];

/** Draws queues, messages and durations. */
export class Choices {
  readonly random: Prng;
  /** The queues that are not dead-letter queues. */
  readonly sources: readonly QueueRole[];
  /** All queues, with the dead-letter queues first. */
  readonly queues: readonly QueueRole[];
  /** The number of times that the partitions of each queue have been changed. */
  readonly repartitions: Map<string, number> = new Map();
  /** The parents that the program has sent, from the oldest to the newest. */
  readonly parents: Parent[] = [];
  readonly #features: readonly Feature[];
  readonly #reference: Caller;
  #labels = 0;

  constructor(seed: number, reference: Caller, without: readonly Feature[]) {
    const random = new Prng(seed);
    this.random = random;
    this.#reference = reference;
    const isOn = (name: Feature): boolean => {
      if (name === "fan-in") return FAN_IN_REMAINDERS.includes(seed % 7);
      if (name === "tenants") return TENANT_REMAINDERS.includes(seed % 11);
      return name === "unique-slots" ? UNIQUE_DIGITS.includes(seed % 10) : random.chance(3, 4);
    };
    this.#features = [...FEATURES.filter(isOn), ...KNOWN_DIFFERENCES].filter(
      (name) => !without.includes(name),
    );
    this.sources = [JOBS, ...random.shuffle(OTHER_QUEUES).slice(0, random.between(1, 2))];
    const deadLetterQueues = new Set(this.sources.flatMap(({ deadLetters }) => deadLetters ?? []));
    this.queues = [...deadLetterQueues, ...this.sources];
  }

  has(feature: Feature): boolean {
    return this.#features.includes(feature);
  }

  /** Returns true once in `times` calls if the feature is on. */
  uses(feature: Feature, times = 3): boolean {
    return this.random.chance(1, times) && this.has(feature);
  }

  source(): QueueRole {
    return this.random.pick(this.sources);
  }

  /** Picks any queue, but mostly a source. */
  queue(): QueueRole {
    return this.random.pick([...this.sources, ...this.queues]);
  }

  duration(kind: keyof typeof DURATIONS): number {
    return this.random.pick<number>(DURATIONS[kind]);
  }

  newLabel(): string {
    this.#labels += 1;
    return `m${this.#labels}`;
  }

  /** Returns a list of 1 to `max` items. */
  several<T>(max: number, create: () => T): T[] {
    return Array.from({ length: this.random.between(1, max) }, create);
  }

  /** Returns a list with one message whose id is known, or an empty list. */
  sent(): Target[] {
    return this.#pickFrom(this.#reference.messages);
  }

  /** Returns a list with one of the three newest parents, or an empty list. */
  parent(): Parent[] {
    return this.parents.length === 0 ? [] : [this.random.pick(this.parents.slice(-3))];
  }

  /** Returns the labels of a message and of the three newest messages of its queue. */
  withNewest({ queue, label }: Target): string[] {
    const ofQueue = [...this.#reference.messages].filter(([, each]) => each.queue === queue);
    return [...new Set([label, ...ofQueue.slice(-3).map(([each]) => each)])];
  }

  /** Returns a list with one message that has been received, or an empty list. Its lease may have ended. */
  received(): Target[] {
    return this.#pickFrom(this.#reference.deliveries);
  }

  /** Like `received`, but with up to three messages of one queue. */
  receivedBatch(): { readonly queue: string; readonly labels: readonly string[] }[] {
    return this.received().map(({ queue, label }) => {
      const others = [...this.received(), ...this.received()].filter(
        (each) => each.queue === queue,
      );
      return { queue, labels: [...new Set([label, ...others.map((each) => each.label)])] };
    });
  }

  #pickFrom(messages: ReadonlyMap<string, { readonly queue: string }>): Target[] {
    const all = [...messages]
      .map(([label, { queue }]) => ({ label, queue }))
      .filter(({ queue }) => !queue.startsWith(PARENTS.name));
    if (all.length === 0) return [];
    return [this.random.pick(this.random.chance(1, 4) ? all : all.slice(-RECENT))];
  }
}

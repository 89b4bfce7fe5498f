/**
 * The auditor's model of the subscriptions in group 0. It keeps every state that a topic has had, because a publish is
 * filtered, and a copy is addressed, with the state that some node knew at the time.
 */
import type { AuditedCatalogue } from "../catalogue.ts";
import { type AuditedOutcome, done, rejected } from "../outcome.ts";
import type { SubscriptionCommand, SubscriptionSettings } from "./topic-commands.ts";

/** A subscription between two of its changes. */
export interface Subscription extends SubscriptionSettings {
  readonly id: number;
  /** The version that the topic got with the last change of this subscription. */
  readonly version: number;
  readonly isDraining: boolean;
}

/** The subscriptions of a topic from the entry at `index` on, in the order of their ids. */
export interface TopicState {
  readonly index: number;
  readonly isDeleted: boolean;
  readonly subscriptions: readonly Subscription[];
}

/** The part of a topic's record that it has in common with a remote queue. */
interface Versions {
  version: number;
  readonly confirmed: number;
  isDeleting: boolean;
}

type Command = SubscriptionCommand & { readonly queueId: number };

const NEW_TOPIC: TopicState = { index: 0, isDeleted: false, subscriptions: [] };

/** Applies the commands that change subscriptions and delete topics. */
export class Subscriptions {
  readonly #catalogue: AuditedCatalogue;
  readonly #states = new Map<number, TopicState[]>();
  /** The ids of the deleted topics that had each name. */
  readonly #deleted = new Map<string, number[]>();

  constructor(catalogue: AuditedCatalogue) {
    this.#catalogue = catalogue;
  }

  /** Returns the state of a topic after the entry at `index`. */
  stateAt(topic: number, index: number): TopicState {
    return this.#states.get(topic)?.findLast((state) => state.index <= index) ?? NEW_TOPIC;
  }

  /** Returns the states that a topic had from the entry at `from` to the entry at `until`. */
  statesBetween(topic: number, from: number, until: number): TopicState[] {
    const later = this.#states.get(topic)?.filter(({ index }) => from < index && index <= until);
    return [this.stateAt(topic, from), ...(later ?? [])];
  }

  /** Returns the ids of the deleted topics that had this name. */
  deletedAs(name: string): readonly number[] {
    return this.#deleted.get(name) ?? [];
  }

  /** `topic` is undefined unless the command names an active topic. */
  execute(command: Command, topic: Versions | undefined, index: number): AuditedOutcome {
    const { queueId: id, step } = command;
    const before = this.stateAt(id, index);
    if (topic === undefined || (before.isDeleted && step !== "forget"))
      return step === "put" ? rejected("queue-not-found") : done(false);
    const subscriptions = this.#change(command, before.subscriptions, topic);
    const isFinished =
      before.isDeleted &&
      topic.confirmed === topic.version &&
      (subscriptions ?? before.subscriptions).length === 0;
    if (subscriptions === undefined && !isFinished)
      return step === "put" ? rejected("not-as-expected") : done(false);
    const isDeleted = before.isDeleted || step === "deleteTopic";
    const state = { index, isDeleted, subscriptions: subscriptions ?? [] };
    this.#states.set(id, [...(this.#states.get(id) ?? []), state]);
    if (!before.isDeleted || isFinished) topic.version += 1;
    if (isFinished) {
      topic.isDeleting = true;
      this.#catalogue.markDeleting(id, index);
    }
    return done(true);
  }

  /** Returns the new subscriptions, or undefined if the command changes nothing. */
  #change(
    command: Command,
    all: readonly Subscription[],
    topic: Versions,
  ): readonly Subscription[] | undefined {
    const version = topic.version + 1;
    const drained = (each: Subscription): Subscription =>
      each.isDraining ? each : { ...each, version, isDraining: true };
    const live = all.filter(({ isDraining }) => !isDraining);
    switch (command.step) {
      case "put": {
        const old = live.find(({ queue }) => queue === command.settings.queue);
        if ((old?.version ?? 0) !== command.expectedVersion) return undefined;
        const id = old?.id ?? Math.min(...this.#catalogue.takeIds(2));
        const put = { id, version, isDraining: false, ...command.settings };
        return old === undefined ? [...all, put] : all.map((each) => (each === old ? put : each));
      }
      case "remove": {
        const old = live.find(({ id }) => id === command.subscription);
        return old && all.map((each) => (each === old ? drained(each) : each));
      }
      case "deleteTopic": {
        const name = this.#catalogue.releaseName(command.queueId);
        this.#deleted.set(name, [...this.deletedAs(name), command.queueId]);
        return all.map(drained);
      }
      case "forget": {
        const isForgotten = (each: Subscription): boolean =>
          each.isDraining &&
          each.version <= topic.confirmed &&
          command.subscriptions.includes(each.id);
        return all.some(isForgotten) ? all.filter((each) => !isForgotten(each)) : undefined;
      }
    }
  }
}

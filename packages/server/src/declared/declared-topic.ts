/** Converts the settings of a declared topic and its subscriptions, and checks the rules that involve several keys. */
import {
  compileFilter,
  FilterError,
  type FilterScope,
  isFifoQueueName,
  parseTopicName,
} from "@kqueuey/contract";
import { similarName } from "../config/similar-name.ts";
import type { SubscriptionSettings, TopicSettings } from "./file-schema.ts";
import type { KeyPath, Report } from "./yaml-file.ts";

/** A topic that a file declares. An attribute that the file leaves out is undefined. */
export interface DeclaredTopic {
  readonly name: string;
  readonly line: number;
  readonly attributes: Pick<TopicSettings, "partitions"> & NonNullable<TopicSettings["fifo"]>;
  readonly subscriptions: readonly DeclaredSubscription[];
}

/** A subscription that a file declares. Its settings have the form that the client's `subscribe` takes. */
export interface DeclaredSubscription {
  readonly queue: string;
  readonly line: number;
  readonly settings: {
    /** JSON text. */
    readonly filter: string | undefined;
    readonly filterScope: FilterScope;
    readonly deadLetterQueue: string | undefined;
    readonly envelope: boolean;
  };
}

/** The file around a topic. Paths are relative to the topic. */
interface TopicSource {
  readonly queues: ReadonlySet<string>;
  readonly report: Report;
  readonly lineOf: (path: KeyPath) => number;
}

/** Returns a topic with its subscriptions, and reports their problems. */
export function declaredTopicOf(
  name: string,
  settings: TopicSettings,
  source: TopicSource,
): DeclaredTopic {
  const { report, lineOf } = source;
  const { partitions, fifo } = settings;
  const parsedName = parseTopicName(name);
  if (!parsedName.ok) report([], `has an invalid name: ${parsedName.reason}`);
  const isFifo = isFifoQueueName(name);
  if (!isFifo && fifo !== undefined)
    report(["fifo"], "applies only to a FIFO topic, whose name ends with .fifo");
  if (isFifo && (partitions ?? 1) > 1 && fifo?.deduplicationScope !== "messageGroup") {
    report(["partitions"], "requires fifo.deduplicationScope: messageGroup in a FIFO topic");
  }
  const subscriptions = [...(settings.subscriptions ?? [])].map(([queue, each]) => {
    if (!isFifo && isFifoQueueName(queue)) {
      report(["subscriptions", queue], "is a FIFO queue, which can subscribe only to a FIFO topic");
    }
    return declaredSubscriptionOf(queue, each, source);
  });
  // As for a queue, the key `fifo` is replaced as a whole.
  const deduplication = fifo && {
    deduplicationScope: fifo.deduplicationScope ?? "topic",
    contentBasedDeduplication: fifo.contentBasedDeduplication ?? false,
  };
  return { name, line: lineOf([]), attributes: { partitions, ...deduplication }, subscriptions };
}

function declaredSubscriptionOf(
  queue: string,
  { filter, filterScope = "body", deadLetterQueue, envelope = false }: SubscriptionSettings,
  { queues, report, lineOf }: TopicSource,
): DeclaredSubscription {
  const at = ["subscriptions", queue];
  if (!queues.has(queue)) report(at, describeUndeclaredQueue(queue, queues));
  const problem = deadLetterQueue && describeDeadLetterProblem(deadLetterQueue, queue, queues);
  if (problem !== undefined) report([...at, "deadLetterQueue"], problem);
  try {
    if (filter !== undefined) compileFilter(filter, filterScope);
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    report([...at, "filter"], `is invalid: ${error.message}`);
  }
  return { queue, line: lineOf(at), settings: { filter, filterScope, deadLetterQueue, envelope } };
}

function describeDeadLetterProblem(
  name: string,
  queue: string,
  queues: ReadonlySet<string>,
): string | undefined {
  if (!queues.has(name)) return describeUndeclaredQueue(name, queues, queue);
  if (isFifoQueueName(name) === isFifoQueueName(queue)) return undefined;
  return `must be a ${isFifoQueueName(queue) ? "FIFO" : "standard"} queue, like the subscribed queue`;
}

/** Describes a reference to a queue that the file lacks, and suggests a similar name other than `except`. */
export function describeUndeclaredQueue(
  name: string,
  queues: Iterable<string>,
  except?: string,
): string {
  const similar = similarName(name, queues);
  const hint = similar === undefined || similar === except ? "" : `, or did you mean ${similar}?`;
  return `names ${name}, which the file does not declare: add "${name}:" under queues${hint}`;
}

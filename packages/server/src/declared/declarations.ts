/**
 * Reads a file of declared queues and topics, for `kqueuey apply` and the `declare` setting. It checks everything
 * that does not depend on the state of the cluster, and reports all problems at once, each with its line.
 */
import {
  decodeText,
  errorMessage,
  isFifoQueueName,
  KQueueyError,
  ownerOfManagedQueue,
  parseQueueName,
} from "@kqueuey/contract";
import { type DeclaredAttributes, declaredAttributesOf } from "./declared-attributes.ts";
import {
  type DeclaredSchedule,
  declaredScheduleOf,
  findScheduleProblem,
} from "./declared-schedule.ts";
import { type DeclaredTopic, declaredTopicOf, describeUndeclaredQueue } from "./declared-topic.ts";
import { FILE_SCHEMA, type QueueSettings } from "./file-schema.ts";
import { type FileProblem, parseYamlFile, type Report, type YamlFile } from "./yaml-file.ts";

/** A queue that a file declares. */
export interface DeclaredQueue {
  readonly name: string;
  readonly line: number;
  readonly attributes: DeclaredAttributes;
  readonly schedules: readonly DeclaredSchedule[];
}

/** The content of a valid file. */
export interface Declarations {
  /** The name of the file, for messages. */
  readonly file: string;
  /** Each queue comes after its dead-letter queue, so they can be created in this order. */
  readonly queues: readonly DeclaredQueue[];
  /** Their subscriptions name only queues of this file. */
  readonly topics: readonly DeclaredTopic[];
  /** Whether `queues` is a heading without a value, or is missing from a file without topics. */
  readonly isBlank?: boolean;
}

/** The largest file, which bounds the time and memory that parsing takes. */
export const DECLARATIONS_BYTES_MAX = 16_777_216;
/** How many problems an error lists. */
const PROBLEMS_SHOWN_MAX = 20;

/** Reads and checks a file. Throws CONFIG_INVALID. */
export function readDeclarations(file: string, read: (path: string) => Uint8Array): Declarations {
  const yaml = parseYamlFile(textOf(file, read));
  if ("text" in yaml) throw declarationsError(file, [yaml]);
  const problems: FileProblem[] = [];
  const report: Report = (path, text) => {
    const subject = path.length === 0 ? "the file" : path.map(String).join(".");
    problems.push({ line: yaml.lineOf(path), text: `${subject} ${text}` });
  };
  const parsed = FILE_SCHEMA.safeParse(yaml.content);
  for (const { path, message } of parsed.error?.issues ?? []) report(path, message);
  if (parsed.success && (parsed.data.queues ?? parsed.data.topics) === undefined)
    report(["queues"], "is missing");
  const queues = [...(parsed.data?.queues ?? [])].map(([name, settings]) =>
    declaredQueueOf(name, settings, yaml, (path, text) => report(["queues", name, ...path], text)),
  );
  const ordered = orderByDeadLetterQueue(queues, report);
  const names = new Set(queues.map(({ name }) => name));
  const topics = [...(parsed.data?.topics ?? [])].map(([name, settings]) =>
    declaredTopicOf(name, settings, {
      queues: names,
      report: (path, text) => report(["topics", name, ...path], text),
      lineOf: (path) => yaml.lineOf(["topics", name, ...path]),
    }),
  );
  if (problems.length > 0) throw declarationsError(file, problems);
  const written: unknown = yaml.content instanceof Map ? yaml.content.get("queues") : undefined;
  const isBlank = written === undefined ? topics.length === 0 : !(written instanceof Map);
  return { file, queues: ordered, topics, ...(isBlank && { isBlank }) };
}

/** Creates the CONFIG_INVALID error that lists the problems of a file, in the order of their lines. */
export function declarationsError(file: string, problems: readonly FileProblem[]): KQueueyError {
  const sorted = [...problems].sort((one, other) => one.line - other.line);
  const lines = sorted
    .slice(0, PROBLEMS_SHOWN_MAX)
    .map(
      ({ line, text }) =>
        `${file}:${line}: ${text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, "\uFFFD")}`,
    );
  if (sorted.length > lines.length) lines.push(`and ${sorted.length - lines.length} more`);
  const heading = sorted.length === 1 ? [] : [`${sorted.length} problems:`];
  return new KQueueyError("CONFIG_INVALID", [...heading, ...lines].join("\n  "), {
    details: { file, line: sorted[0]?.line ?? 1, problems: sorted.length },
  });
}

function textOf(file: string, read: (path: string) => Uint8Array): string {
  try {
    const bytes = read(file);
    if (bytes.length <= DECLARATIONS_BYTES_MAX) return decodeText(bytes);
    throw new Error(`it is larger than ${DECLARATIONS_BYTES_MAX} bytes`);
  } catch (error) {
    const text = `${file} cannot be read: ${errorMessage(error)}`;
    throw new KQueueyError("CONFIG_INVALID", text, { details: { file } });
  }
}

function declaredQueueOf(
  name: string,
  settings: QueueSettings,
  yaml: YamlFile,
  report: Report,
): DeclaredQueue {
  const parsedName = parseQueueName(name);
  if (!parsedName.ok) report([], `has an invalid name: ${parsedName.reason}`);
  const owner = ownerOfManagedQueue(name);
  if (owner !== undefined)
    report([], `is created by the cluster: write attempts under ${owner} instead`);
  const attributes = declaredAttributesOf(name, settings, report);
  const { maximumMessageBytes = Number.POSITIVE_INFINITY } = attributes;
  const kind = { isFifo: isFifoQueueName(name), isPartitioned: false };
  const schedules = [...(settings.schedules ?? [])].map(([key, each]) => {
    const at = ["schedules", key];
    const schedule = declaredScheduleOf(key, yaml.lineOf(["queues", name, ...at]), each, kind);
    const problem = findScheduleProblem(schedule, kind, Date.now());
    if (problem !== undefined) report([...at, ...problem[0]], problem[1]);
    if (schedule.messageBytes > maximumMessageBytes) {
      report(
        at,
        `has a message of ${schedule.messageBytes} bytes, which exceeds maximumMessageSize`,
      );
    }
    return schedule;
  });
  return { name, line: yaml.lineOf(["queues", name]), attributes, schedules };
}

/** Puts each queue after its dead-letter queue, and reports the dead-letter queues that cannot be used. */
function orderByDeadLetterQueue(
  queues: readonly DeclaredQueue[],
  report: Report,
): readonly DeclaredQueue[] {
  const byName = new Map(queues.map((queue) => [queue.name, queue]));
  const ordered = new Set<DeclaredQueue>();
  for (const first of queues) {
    const chain = new Set<DeclaredQueue>();
    for (let queue: DeclaredQueue | undefined = first; queue && !ordered.has(queue);) {
      chain.add(queue);
      const problem = describeDeadLetterProblem(queue, byName, chain);
      if (problem !== undefined) report(["queues", queue.name, "deadLetter", "queue"], problem);
      const next = byName.get(queue.attributes.deadLetter?.queue ?? "");
      queue = next === undefined || chain.has(next) ? undefined : next;
    }
    for (const queue of [...chain].reverse()) ordered.add(queue);
  }
  return [...ordered];
}

/** `chain` holds the queues whose dead letters can reach `queue`. */
function describeDeadLetterProblem(
  queue: DeclaredQueue,
  byName: ReadonlyMap<string, DeclaredQueue>,
  chain: ReadonlySet<DeclaredQueue>,
): string | undefined {
  const name = queue.attributes.deadLetter?.queue;
  if (name === undefined || name === queue.name) return undefined;
  const target = byName.get(name);
  if (target === undefined) return describeUndeclaredQueue(name, byName.keys(), queue.name);
  if (isFifoQueueName(name) !== isFifoQueueName(queue.name)) {
    return `must be a ${isFifoQueueName(queue.name) ? "FIFO" : "standard"} queue, like its source; or replace deadLetter with attempts`;
  }
  if (!chain.has(target)) return undefined;
  return `names ${name}, whose own dead letters lead back to ${queue.name}: remove one of these dead-letter queues`;
}

/** Converts the settings of a declared queue to attributes, and checks the rules that involve several of them. */
import { errorMessage, isFifoQueueName } from "@kqueuey/contract";
import type { QueueAttributeChanges } from "../broker/broker.ts";
import type { JobAttributeChanges, JobAttributes, LimitInput } from "../broker/job-types.ts";
import { checkJobAttributes } from "../broker/jobs/job-attributes.ts";
import type { LimitSettings, QueueSettings } from "./file-schema.ts";
import { OFF } from "./value-schemas.ts";
import type { KeyPath, Report } from "./yaml-file.ts";

/**
 * The attributes that a file gives a queue, with the defaults of their parts filled in. An attribute that the file
 * leaves out is absent. One that it turns off is present with the value undefined.
 */
export type DeclaredAttributes = Omit<QueueAttributeChanges, "jobs"> & {
  readonly jobs: JobAttributes;
};

/** The settings that need a queue without partitions. */
const UNPARTITIONED_KEYS = [
  "limit",
  "groupLimit",
  "groupOverrides",
  "maxMessages",
  "schedules",
] as const;

/** Returns the attributes of a queue, and reports their problems. Paths are relative to the queue. */
export function declaredAttributesOf(
  name: string,
  settings: QueueSettings,
  report: Report,
): DeclaredAttributes {
  checkKind(name, settings, report);
  const { deadLetter, fifo } = settings;
  return {
    ...withoutUndefined({
      visibilityTimeoutMs: settings.visibilityTimeout,
      delayMs: settings.delay,
      retentionMs: settings.retention,
      maximumMessageBytes: settings.maximumMessageSize,
      receiveWaitMs: settings.receiveWait,
      fairness: settings.fairness,
      partitions: settings.partitions,
      fifo: fifo && {
        deduplicationScope: fifo.deduplicationScope ?? "queue",
        contentBasedDeduplication: fifo.contentBasedDeduplication ?? false,
      },
    }),
    ...(deadLetter !== undefined && { deadLetter: deadLetter === OFF ? undefined : deadLetter }),
    jobs: jobAttributesOf(settings, report),
  };
}

function checkKind(name: string, settings: QueueSettings, report: Report): void {
  const isFifo = isFifoQueueName(name);
  if (!isFifo && settings.fifo !== undefined) {
    report(["fifo"], "applies only to a FIFO queue, whose name ends with .fifo");
  }
  if (isFifo && settings.fairness !== undefined) {
    report(["fairness"], "applies only to a standard queue");
  }
  if (isFifo && settings.strictPriority === true) {
    report(["strictPriority"], "applies only to a standard queue");
  }
  if ((settings.partitions ?? 1) === 1) return;
  if (isFifo && settings.fifo?.deduplicationScope !== "messageGroup") {
    report(["partitions"], "requires fifo.deduplicationScope: messageGroup in a FIFO queue");
  }
  for (const key of UNPARTITIONED_KEYS) {
    const value = settings[key] ?? OFF;
    const isOff = value === OFF || (value instanceof Map && value.size === 0);
    if (!isOff) report([key], "is not available in a queue with partitions");
  }
}

function jobAttributesOf(settings: QueueSettings, report: Report): JobAttributes {
  const { retry, limit, groupLimit, groupOverrides, maxMessages } = settings;
  if (typeof retry === "object" && (retry.maxDelay ?? retry.delay) < retry.delay) {
    report(["retry", "maxDelay"], "must not be shorter than the delay");
    return {};
  }
  const overrides = [...(groupOverrides === OFF ? [] : (groupOverrides ?? []))].map(
    ([group, each]) => [group, limitOf(each, ["groupOverrides", group], report)] as const,
  );
  const changes: JobAttributeChanges = {
    retry:
      retry === OFF
        ? { initialMs: 0 }
        : retry && { initialMs: retry.delay, maxMs: retry.maxDelay, ...retry },
    limit: limit && limitOf(limit, ["limit"], report),
    groupLimit: groupLimit && limitOf(groupLimit, ["groupLimit"], report),
    groupOverrides: groupOverrides && new Map(overrides),
    maxMessages: maxMessages === OFF ? 0 : maxMessages,
    deadLetterExpired: settings.deadLetterExpired,
    strictPriority: settings.strictPriority,
  };
  // Each attribute is checked alone, so that a problem gets the line of its key.
  const checked = Object.entries(changes).map(([key, value]) => {
    try {
      return checkJobAttributes({ [key]: value });
    } catch (error) {
      report([key], `is invalid: ${errorMessage(error)}`);
      return {};
    }
  });
  return checked.reduce((all, each) => Object.assign(all, each), {});
}

function limitOf(settings: LimitSettings | typeof OFF, path: KeyPath, report: Report): LimitInput {
  if (settings === OFF) return {};
  const { rate, burst, inFlight } = settings;
  if (burst !== undefined && rate === undefined) report([...path, "burst"], "requires a rate");
  return { inFlight, rate: rate && { burst, ...rate } };
}

function withoutUndefined(attributes: QueueAttributeChanges): QueueAttributeChanges {
  return Object.fromEntries(Object.entries(attributes).filter(([, value]) => value !== undefined));
}

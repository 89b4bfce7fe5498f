/** Converts the settings of a declared queue to attributes, and checks the rules that involve several of them. */
import {
  BASIC_SCALARS,
  errorMessage,
  excludedAttributes,
  excludedBy,
  FIFO_DEFAULTS,
  isFifoQueueName,
  JOB_SCALARS,
  type JobFields,
  type LimitFields,
  mapScalars,
  PARTITIONS_ATTRIBUTE,
  type ScalarAttribute,
} from "@kqueuey/contract";
import { checkJobAttributes } from "../broker/attributes/job-attributes.ts";
import type { QueueAttributeChanges } from "../broker/broker.ts";
import type { LimitSettings, QueueSettings } from "./file-schema.ts";
import { OFF } from "./value-schemas.ts";
import type { KeyPath, Report } from "./yaml-file.ts";

/**
 * The attributes that a file gives a queue, as changes for the broker. An attribute that the file leaves out is absent.
 * One that it turns off is present, with the value that turns it off.
 */
export type DeclaredAttributes = Omit<QueueAttributeChanges, "jobs"> & { readonly jobs: JobFields };

/** Returns the attributes of a queue, and reports their problems. Paths are relative to the queue. */
export function declaredAttributesOf(
  name: string,
  settings: QueueSettings,
  report: Report,
): DeclaredAttributes {
  checkKind(name, settings, report);
  const { fifo, fairness } = settings;
  return {
    ...mapScalars([...BASIC_SCALARS, PARTITIONS_ATTRIBUTE], (row) => scalarIn(settings, row)),
    ...(fairness && { fairness }),
    ...(fifo && {
      fifo: {
        deduplicationScope: fifo.deduplicationScope ?? FIFO_DEFAULTS.deduplicationScope,
        contentBasedDeduplication:
          fifo.contentBasedDeduplication ?? FIFO_DEFAULTS.contentBasedDeduplication,
      },
    }),
    ...withDeadLetterPolicy(settings, jobAttributesOf(settings, report), report),
  };
}

/** With a dead-letter queue that the file chooses, `attempts` becomes a part of the dead-letter policy. */
function withDeadLetterPolicy(
  { deadLetter, attempts }: QueueSettings,
  jobs: JobFields,
  report: Report,
): Pick<DeclaredAttributes, "deadLetter" | "jobs"> {
  if (deadLetter === undefined) return { jobs };
  if (deadLetter === OFF) return { deadLetter: undefined, jobs };
  if (typeof attempts !== "number") {
    report(["deadLetter"], "requires attempts: write attempts next to deadLetter");
    return { jobs };
  }
  const { attempts: _, ...others } = jobs;
  return { deadLetter: { queue: deadLetter.queue, maximumReceives: attempts }, jobs: others };
}

function checkKind(name: string, settings: QueueSettings, report: Report): void {
  const isFifo = isFifoQueueName(name);
  const otherType = isFifo ? "standard queue" : "FIFO queue, whose name ends with .fifo";
  for (const { yaml } of excludedAttributes({ isFifo, isPartitioned: false })) {
    if (isOn(settings[yaml])) report([yaml], `applies only to a ${otherType}`);
  }
  if ((scalarIn(settings, PARTITIONS_ATTRIBUTE) ?? 1) === 1) return;
  if (isFifo && settings.fifo?.deduplicationScope !== "messageGroup") {
    report(["partitions"], "requires fifo.deduplicationScope: messageGroup in a FIFO queue");
  }
  const kind = { isFifo, isPartitioned: true };
  for (const { yaml, feature } of excludedAttributes(kind)) {
    if (isOn(settings[yaml]) && excludedBy(feature, kind) === "partitioned") {
      report([yaml], "is not available in a queue with partitions");
    }
  }
}

function isOn(value: unknown): boolean {
  if (value instanceof Map) return value.size > 0;
  return value !== undefined && value !== OFF && value !== false;
}

/** Returns the value of a scalar attribute, with `off` as 0, or undefined if the file leaves it out. */
function scalarIn(
  settings: QueueSettings,
  { yaml }: ScalarAttribute,
): number | boolean | undefined {
  const value = settings[yaml];
  if (value === OFF) return 0;
  return typeof value === "number" || typeof value === "boolean" ? value : undefined;
}

function jobAttributesOf(settings: QueueSettings, report: Report): JobFields {
  const { retry, limit, groupLimit, groupOverrides } = settings;
  if (typeof retry === "object" && (retry.max ?? retry.initial) < retry.initial) {
    report(["retry", "max"], "must not be shorter than the initial delay");
    return {};
  }
  const overrides = [...(groupOverrides === OFF ? [] : (groupOverrides ?? []))].map(
    ([group, each]) =>
      [group, limitOf(withInherited(each, groupLimit), ["groupOverrides", group], report)] as const,
  );
  const compounds: JobFields = {
    retry:
      retry === OFF
        ? { initialMs: 0 }
        : retry && { initialMs: retry.initial, maxMs: retry.max, ...retry },
    limit: limit && limitOf(limit, ["limit"], report),
    groupLimit: groupLimit && limitOf(groupLimit, ["groupLimit"], report),
    groupOverrides: groupOverrides && { groups: Object.fromEntries(overrides) },
  };
  const given = Object.entries(compounds).filter(([, value]) => value !== undefined);
  // Each attribute is checked alone, so that a problem gets the line of its key.
  for (const [key, value] of given) {
    try {
      checkJobAttributes({ [key]: value });
    } catch (error) {
      report([key], `is invalid: ${errorMessage(error)}`);
    }
  }
  return {
    ...Object.fromEntries(given),
    ...mapScalars(JOB_SCALARS, (row) => scalarIn(settings, row)),
  };
}

/** An override keeps the parts of the group limit that it leaves out, as in `kqueuey queue set`, unless it is empty. */
function withInherited(
  override: LimitSettings | typeof OFF,
  groupLimit: LimitSettings | typeof OFF = OFF,
): LimitSettings | typeof OFF {
  if (override === OFF || groupLimit === OFF || Object.keys(override).length === 0) return override;
  // The burst belongs to the rate.
  return {
    ...(override.rate === undefined ? groupLimit : { inFlight: groupLimit.inFlight }),
    ...override,
  };
}

function limitOf(settings: LimitSettings | typeof OFF, path: KeyPath, report: Report): LimitFields {
  if (settings === OFF) return {};
  const { rate = OFF, burst, inFlight } = settings;
  if (burst !== undefined && rate === OFF) report([...path, "burst"], "requires a rate");
  return {
    inFlight: inFlight === OFF ? 0 : inFlight,
    rate: rate === OFF ? undefined : { burst, ...rate },
  };
}

/** Converts job attributes from the state machine's form to the shape of their protobuf message. */
import {
  type AttributeName,
  differingAttributes,
  JOB_SCALARS,
  type JobScalar,
  mapScalars,
  type OptionalScalars,
  type RetryFields,
  rateWithDefaults,
} from "@kqueuey/contract";
import type { JobAttributes, Limit } from "@kqueuey/queue";

/** Job attributes with all their parts filled in. They can initialize the protobuf message. */
export interface DescribedJobAttributes extends OptionalScalars<JobScalar> {
  readonly retry?: Readonly<Record<keyof RetryFields, number>> | undefined;
  readonly limit?: Limit | undefined;
  readonly groupLimit?: Limit | undefined;
  readonly groupOverrides?: { readonly groups: Readonly<Record<string, Limit>> } | undefined;
}

/** Converts the job attributes of a queue, or a change to them. `attempts` comes from the dead-letter policy. */
export function fromStored(
  stored: JobAttributes & Pick<DescribedJobAttributes, "attempts"> = {},
): DescribedJobAttributes {
  const { retry, limit, groupLimit, groupOverrides } = stored;
  return {
    retry: retry && {
      initialMs: retry.initialMs,
      maxMs: retry.maxMs,
      factor: retry.factorPercent / 100,
      jitterPercent: retry.jitterPercent,
    },
    limit,
    groupLimit,
    groupOverrides: groupOverrides && {
      groups: Object.fromEntries(groupOverrides.map((each) => [each.group, each.limit])),
    },
    ...mapScalars(JOB_SCALARS, ({ name }) => stored[name]),
  };
}

/**
 * Returns the job attributes of a request to create a queue that differ from those of the existing queue.
 *
 * A queue that a release up to 1.3.0 created without a burst has stored the default of that time, which is one second's
 * worth. It still equals the same request, because a program that creates its queues at every start would otherwise
 * fail with QUEUE_EXISTS after the upgrade.
 */
export function differingJobAttributes(
  current: Parameters<typeof differingAttributes>[0] & {
    readonly jobs?: DescribedJobAttributes | undefined;
  },
  wanted: JobAttributes | undefined,
): readonly AttributeName[] {
  const { limit, groupLimit, groupOverrides } = current.jobs ?? {};
  const groups = Object.entries(groupOverrides?.groups ?? {}).map(
    ([group, each]) => [group, withDefaultBurst(each)] as const,
  );
  const jobs = {
    ...current.jobs,
    limit: limit && withDefaultBurst(limit),
    groupLimit: groupLimit && withDefaultBurst(groupLimit),
    groupOverrides: groupOverrides && { groups: Object.fromEntries(groups) },
  };
  const request = { jobs: fromStored(wanted) };
  const differing = differingAttributes({ ...current, jobs }, request);
  return differingAttributes(current, request).filter((name) => differing.includes(name));
}

function withDefaultBurst(limit: Limit): Limit {
  const { rate } = limit;
  if (rate === undefined || rate.burst !== Math.floor((rate.count * 1_000) / rate.perMs))
    return limit;
  return { ...limit, rate: rateWithDefaults({ ...rate, burst: 0 }) };
}

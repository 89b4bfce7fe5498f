/** Converts job attributes from the state machine's form to the shape of their protobuf message. */
import {
  JOB_SCALARS,
  type JobScalar,
  mapScalars,
  type OptionalScalars,
  type RetryFields,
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

/**
 * Computes the content checksum of a create or an update, which is part of its request id. Every release must checksum
 * the same JSON text, or a call that is retried during a rolling upgrade would be applied twice.
 */
import type { Crc32 } from "@kqueuey/base";
import { JOB_SCALARS, type LimitFields, mapScalars } from "@kqueuey/contract";
import type { QueueAttributeChanges } from "../broker.ts";
import { contentOfValues } from "../calls/request-ids.ts";

/** Returns the checksum. It covers only the fields of the job attributes, and not their protobuf metadata. */
export function contentOfOptions(
  options: { readonly attributes: QueueAttributeChanges },
  crc: Crc32,
): number {
  const { jobs } = options.attributes;
  if (jobs === undefined) return contentOfValues(options, crc);
  const { retry, limit, groupLimit, groupOverrides } = jobs;
  const fields = {
    retry: retry && {
      initialMs: retry.initialMs,
      maxMs: retry.maxMs,
      factor: retry.factor,
      jitterPercent: retry.jitterPercent,
    },
    limit: limit && fieldsOf(limit),
    groupLimit: groupLimit && fieldsOf(groupLimit),
    groupOverrides: groupOverrides && {},
    ...mapScalars(JOB_SCALARS, ({ name }) => jobs[name]),
  };
  const plain = { ...options, attributes: { ...options.attributes, jobs: fields } };
  if (groupOverrides === undefined) return contentOfValues(plain, crc);
  const groups = Object.entries(groupOverrides.groups).map(([id, each]) => [id, fieldsOf(each)]);
  return contentOfValues([plain, ...groups], crc);
}

function fieldsOf({ inFlight, rate }: LimitFields): LimitFields {
  if (rate === undefined) return { inFlight };
  const { count, perMs, burst, unit } = rate;
  return { inFlight, rate: { count, perMs, burst, unit: unit === "cost" ? unit : undefined } };
}

/** Reads a row of the outbox table as a message. The client and the cluster validate its values. */
import type { AttributeValue, NewMessage } from "@kqueuey/client";
import { FAN_IN_SEND_ATTRIBUTES, RELAXED_LIMITS } from "@kqueuey/contract";

/** The content of a larger row is never fetched. The margin is for attributes, which are larger as JSON. */
export const ROW_BYTES_MAX: number = 2 * RELAXED_LIMITS.maximumMessageBytes.max;
/** The SQL for the size of a row's content. PostgreSQL knows the length of a body without reading it. */
export const ROW_BYTES =
  "(coalesce(octet_length(body), octet_length(binary_body)) + coalesce(octet_length(attributes::text), 0))";
/** The text columns whose size the schema limits, apart from `group_id`. */
export const SHORT_TEXT_COLUMNS: readonly string[] = ["key", "slot", "trace_header"];
/** The SQL for the columns of `OutboxRow` that can be fetched from every row. */
export const ROW_COLUMNS: string = `id, priority, ${ROW_BYTES} AS bytes,
  max_delay_ms::float8, ttl_ms::float8, keep_result_ms::float8,
  ceil((date_part('epoch', deliver_at) - date_part('epoch', now())) * 1000) AS delay_ms`;

/**
 * The member of `attributes` that sets the option `replace`. Unlike a column, it works in every existing table. Its
 * value is a JSON boolean, which is not a valid attribute, so a relay that does not know it refuses the row.
 */
const REPLACE = "kqueuey.replace";
const FAN_IN_NAMES = Object.values(FAN_IN_SEND_ATTRIBUTES);

/** A row as the driver returns it. */
export interface OutboxRow {
  readonly id: string;
  readonly bytes: number;
  /** Whether all of the row's text can be converted to UTF-8. */
  readonly is_convertible: boolean;
  readonly body: string | null;
  readonly binary_body: Uint8Array | null;
  readonly attributes: Readonly<Record<string, AttributeValue>> | null;
  readonly group_id: string | null;
  readonly key: string | null;
  /** The time until `deliver_at`, which is negative if that has passed. */
  readonly delay_ms: number | null;
  readonly priority: "high" | "normal" | "low" | null;
  readonly slot: string | null;
  readonly max_delay_ms: number | null;
  readonly ttl_ms: number | null;
  readonly keep_result_ms: number | null;
  readonly trace_header: string | null;
}

/** Returns the row's option `replace` as it is written, or undefined if the row has none. */
function replaceOf({ attributes }: OutboxRow): unknown {
  return attributes?.[REPLACE];
}

/** Returns why an option among the row's attributes is invalid, if one is. */
export function describeInvalidOption(row: OutboxRow): string | undefined {
  // As an ordinary attribute, such an option would be ignored, and a parent would run at once.
  const fanIn = FAN_IN_NAMES.find((name) => row.attributes?.[name] !== undefined);
  if (fanIn !== undefined) return `the outbox cannot send parents or children: remove ${fanIn}`;
  const replace = replaceOf(row);
  if (replace === undefined || (typeof replace === "boolean" && row.slot !== null))
    return undefined;
  return `${REPLACE} must be true or false without quotes, in a row that has a slot`;
}

/** Converts a row that is convertible and not oversized. */
export function messageOf(row: OutboxRow): NewMessage {
  const { [REPLACE]: _, ...attributes } = row.attributes ?? {};
  return {
    body: row.body ?? row.binary_body ?? "",
    attributes: row.attributes === null ? undefined : attributes,
    groupId: row.group_id ?? undefined,
    key: row.key ?? undefined,
    delayMs: row.delay_ms === null ? undefined : Math.max(0, row.delay_ms),
    priority: row.priority ?? undefined,
    slot: row.slot ?? undefined,
    replace: replaceOf(row) === false ? false : undefined,
    maxDelayMs: row.max_delay_ms ?? undefined,
    ttlMs: row.ttl_ms ?? undefined,
    keepResultMs: row.keep_result_ms ?? undefined,
    traceHeader: row.trace_header ?? undefined,
  };
}

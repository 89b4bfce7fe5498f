/** Validates the argument that names dead letters, and routes the calls that have a selection. */
import { isRecord } from "@kqueuey/contract";
import type { DeadLetterSelection, DeadLetterTarget } from "../api/dead-letter-types.ts";
import type { CallOverrides } from "../rpc/protobuf-call.ts";
import { checkQueueName, invalidValue } from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";

const EXPECTED = "a queue name, { source }, { store }, or the selection from describeDeadLetters";

/** Validates and returns a target. Throws INVALID_ARGUMENT or INVALID_QUEUE_NAME. */
export function checkTarget(given: unknown): DeadLetterTarget {
  if (!isRecord(given)) return checkQueueName(given);
  const [source, store] = [given["source"], given["store"]].map((name) =>
    name === undefined ? undefined : checkQueueName(name),
  );
  const { token } = given;
  const isEmpty = (source ?? store) === undefined;
  if (!isEmpty) rejectUnknownOptions("the target", given, { source, store, token });
  if (!isEmpty && token === undefined) return { source, store };
  if (store !== undefined && typeof token === "string") return { source, store, token };
  throw invalidValue("the target", given, EXPECTED);
}

/** Whether the cluster has already resolved a target. */
export function isSelection(target: DeadLetterTarget): target is DeadLetterSelection {
  return typeof target !== "string" && "token" in target;
}

/** Routes a call that has a selection to its store, and keeps it from the nodes that would ignore the selection. */
export function overridesFor({ store }: DeadLetterSelection): CallOverrides {
  return { queue: store, newFeature: "selections of dead letters" };
}

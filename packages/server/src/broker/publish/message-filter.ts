/** Matches published messages against the filters of subscriptions. Each filter is compiled once. */
import { compileFilter, type Filter, FilterInput } from "@kqueuey/contract";
import type { BodyRecord, Subscription } from "@kqueuey/queue";
import { sizeWithAttributes } from "../messages/message-limits.ts";

/** A change replaces the object of a subscription, so an entry is never outdated. */
const compiled = new WeakMap<Subscription, Filter>();

/** From this size on, the filters of a single message can take longer than a slice of time. */
export const LARGE_MESSAGE_BYTES = 2_048;

/**
 * Returns a predicate for the subscriptions that get a message. Its calls share the parsed message. A large one is held
 * weakly, because it can use tens of MiB, and many publishes may be waiting for their next slice of time.
 */
export function filterMessage({
  body,
  attributes,
}: Pick<BodyRecord, "body" | "attributes">): (subscription: Subscription) => boolean {
  let held: Pick<WeakRef<FilterInput>, "deref"> | undefined;
  return (subscription) => {
    if (subscription.filter === "") return true;
    const known = held?.deref();
    if (known !== undefined) return filterOf(subscription).matches(known);
    const input = new FilterInput(
      body,
      attributes.map(({ name, type, value }) => ({ name, dataType: type, value })),
    );
    const isLarge = sizeWithAttributes({ body, attributes }) >= LARGE_MESSAGE_BYTES;
    held = isLarge ? new WeakRef(input) : { deref: () => input };
    return filterOf(subscription).matches(input);
  };
}

function filterOf(subscription: Subscription): Filter {
  let filter = compiled.get(subscription);
  if (filter === undefined) {
    filter = compileFilter(subscription.filter, subscription.filterScope);
    compiled.set(subscription, filter);
  }
  return filter;
}

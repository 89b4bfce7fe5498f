/** Matches published messages against the filters of subscriptions. Each filter is compiled once. */
import { compileFilter, type Filter, FilterInput } from "@kqueuey/contract";
import type { BodyRecord, Subscription } from "@kqueuey/queue";

/** A change replaces the object of a subscription, so an entry is never outdated. */
const compiled = new WeakMap<Subscription, Filter>();

/** Returns a predicate for the subscriptions that get a message. It parses the body at most once. */
export function filterMessage({
  body,
  attributes,
}: Pick<BodyRecord, "body" | "attributes">): (subscription: Subscription) => boolean {
  let input: FilterInput | undefined;
  return (subscription) => {
    if (subscription.filter === "") return true;
    input ??= new FilterInput(
      body,
      attributes.map(({ name, type, value }) => ({ name, dataType: type, value })),
    );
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

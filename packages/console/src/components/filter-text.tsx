/** Shows the filter of a subscription. */
import { isRecord, type Subscription } from "@kqueuey/contract";
import { type ReactNode, useMemo } from "react";

/** A filter may have 256 KiB. The dialog that edits a subscription shows all of it. */
const LINE_LENGTH_MAX = 240;

/** Renders one line for each key of the filter, or says that there is no filter. */
export function FilterText({
  filter,
  filterScope,
}: Pick<Subscription, "filter" | "filterScope">): ReactNode {
  const lines = useMemo(() => linesOf(filter), [filter]);
  if (lines.length === 0) return <p className="quiet">All messages</p>;
  return (
    <p className="filter">
      <small>Filter on the {filterScope}</small>
      <code>{lines.join("\n")}</code>
    </p>
  );
}

function linesOf(filter = "{}"): readonly string[] {
  const policy: unknown = JSON.parse(filter.trim());
  return Object.entries(isRecord(policy) ? policy : {}).map(([key, conditions]) => {
    const line = `${key}: ${JSON.stringify(conditions)}`;
    return line.length > LINE_LENGTH_MAX ? `${line.slice(0, LINE_LENGTH_MAX)}…` : line;
  });
}

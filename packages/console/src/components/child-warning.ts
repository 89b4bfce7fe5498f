/** Counts the children that a deletion removes, for the dialog that confirms it. */
import { type ChildRemoval, describeRemovedChildren } from "@kqueuey/client/shared";
import { useCallback } from "react";
import { useLoading } from "../api/live.ts";
import { readerOf } from "../api/reader.ts";

/** Returns the warning, "" if none is needed, or undefined while counting. `removal` must be memoised. */
export function useChildWarning(removal: ChildRemoval | undefined): string | undefined {
  const load = useCallback(
    async (signal: AbortSignal) => ({
      removal,
      text: removal && (await describeRemovedChildren(readerOf, removal, signal)),
    }),
    [removal],
  );
  const { value } = useLoading(load);
  if (removal === undefined) return "";
  return value?.removal === removal ? (value.text ?? "") : undefined;
}

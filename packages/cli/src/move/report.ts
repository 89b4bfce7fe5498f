/** The report at the end of a move, which names everything that has not reached the target. */
import { formatCount } from "../render/table.ts";
import type { MoveTotals } from "./mover.ts";
import type { Remainder } from "./sides.ts";

/** Returns the report in both output formats. */
export function reportOf(
  { from, to }: { readonly from: string; readonly to: string },
  totals: MoveTotals,
  remainder: Remainder,
): { readonly json: object; readonly text: string } {
  const { messages, parts, warning, isPaused = false, isApproximate = false } = remainder;
  const lines = [describeTotals(totals, to), describeRemainder(remainder, from), warning];
  return {
    json: {
      from,
      to,
      ...totals,
      remaining: messages,
      isRemainingApproximate: isApproximate,
      isSourcePaused: isPaused,
      left: parts,
      warning,
    },
    text: lines.map((line) => (line === undefined ? "" : `${line}\n`)).join(""),
  };
}

function describeTotals(
  { moved, duplicates, expired, superseded }: MoveTotals,
  to: string,
): string {
  return [
    `moved ${formatCount(moved)} ${moved === 1 ? "message" : "messages"} to ${to}`,
    duplicates > 0
      ? `, which dropped ${formatCount(duplicates)} of them as duplicates of earlier messages, even if those have been processed or purged since`
      : "",
    expired > 0 ? `; ${formatCount(expired)} more had expired` : "",
    superseded > 0
      ? `; ${formatCount(superseded)} more had been superseded by a newer message in the same slot`
      : "",
  ].join("");
}

function describeRemainder(
  { parts, isFinal, isApproximate = false }: Remainder,
  from: string,
): string | undefined {
  if (parts.length > 0)
    return `left in ${from}: ${parts.join(", ")}${isApproximate ? " (approximate counts)" : ""}`;
  if (!isApproximate) return undefined;
  return isFinal
    ? `${from} has returned no message for a minute, and its approximate count is 0`
    : `${from} may still have messages, because its approximate count of 0 can lag by a minute or more`;
}

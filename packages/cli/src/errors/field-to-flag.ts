/** Rewrites API errors in terms of flags: `wait_ms is 60000` becomes `--wait is 1m`. */
import type { Command } from "commander";
import { formatDuration } from "../render/table.ts";

/** Flags whose names differ from their API fields. */
const FLAG_BY_FIELD: Readonly<Record<string, string>> = {
  "group-id": "--group",
  "deduplication-id": "--key",
  "max-messages": "--max",
};

const FIELD =
  /\b([a-z]+(?:_[a-z]+|[A-Z][a-z]+)+)\b(?: is (\d+); it must be a(?: whole)? number from (\d+) to (\d+))?/g;

/** The burst of the queue's limit, of the group limit or of an override. */
const BURST_FIELD = /^(limit|group_limit|group_overrides\[".*"\])\.rate\.burst\b/;

/** Advice that is meant for users of the client library. The command line prints its own. */
const LIBRARY_ADVICE = /: ensureQueue .*$|, such as \{ data: …[^}]*\}/s;

/** Replaces each API field name in the message with the matching flag, if the command has one. */
export function withFlagNames(message: string, command: Command): string {
  return message
    .replace(LIBRARY_ADVICE, "")
    .replace(BURST_FIELD, (_, limit: string) => burstFlagOf(limit, command))
    .replace(FIELD, (found: string, field: string, ...numbers: unknown[]) => {
      const kebab = field.replace(/_|(?=[A-Z])/g, "-").toLowerCase();
      const name = kebab.replace(/-ms$/, "");
      const option = [`--${name}`, FLAG_BY_FIELD[name]].find((flag) =>
        command.options.some(({ long }) => long === flag),
      );
      if (option === undefined) return found;
      const [value, min, max] = numbers
        .slice(0, 3)
        .map((each) => (typeof each === "string" ? Number(each) : undefined));
      if (value === undefined || min === undefined || max === undefined || name === kebab) {
        return found.replace(field, option);
      }
      return `${option} is ${formatDuration(value)}; it must be from ${formatDuration(min)} to ${formatDuration(max)}`;
    });
}

/** `group set` has only `--burst`. The client calls the limit of a single group `limit`, like that of the queue. */
function burstFlagOf(limit: string, command: Command): string {
  const isGiven = (name: string): boolean => command.getOptionValue(name) !== undefined;
  const isOfGroup = limit !== "limit" || (isGiven("forGroup") && !isGiven("burst"));
  const hasGroupFlag = command.options.some(({ long }) => long === "--group-burst");
  return isOfGroup && hasGroupFlag ? "--group-burst" : "--burst";
}

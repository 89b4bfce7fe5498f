/** Tests which links survive when a page ships without the rest of the manual. */
import { expect, test } from "vitest";
import { withoutDeadLinks } from "./page-links.ts";

test.each([
  ["[retries](retries.md#backoff)", "[retries](retries.md#backoff)"],
  ["[below](#limits)", "[below](#limits)"],
  ["[Raft](https://raft.github.io/)", "[Raft](https://raft.github.io/)"],
  [
    "[level 4](../operate/upgrade.md#partitions)",
    "level 4 (`docs/operate/upgrade.md` in the KQueuey repository)",
  ],
])("%s becomes %s", (text, expected) => {
  const isShipped = (path: string): boolean => path === "docs/guides/retries.md";
  expect(withoutDeadLinks(text, "docs/guides/jobs.md", isShipped)).toBe(expected);
});

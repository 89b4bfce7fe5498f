/** Tests the range checks of the identifier constructors. */

import { describe, expect, it } from "vitest";
import { fencingToken, queueId, sequence } from "./ids.ts";

describe.each([
  ["a queue id", queueId],
  ["a sequence", sequence],
  ["a fencing token", fencingToken],
])("%s", (_, make) => {
  it("an identifier must be a non-zero 48-bit integer", () => {
    for (const value of [1, 2 ** 48 - 1]) expect(make(value)).toBe(value);
    for (const value of [-1, 0, 1.5, 2 ** 48, Number.NaN])
      expect(() => make(value)).toThrow(/must be 1 to 2\^48 - 1/);
  });
});

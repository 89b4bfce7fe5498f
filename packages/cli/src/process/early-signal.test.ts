/** Tests how a missed SIGTERM is recognised. The test of the image under runc sends the real signal. */
import { expect, test } from "vitest";
import { hasMissedSigterm } from "./early-signal.ts";

const statusWith = (mask: string): string => `SigIgn:\t0000000001001000\nSigCgt:\t${mask}\n`;

test.each([
  ["PID 1 has lost only its handler for SIGTERM", true, 1, statusWith("0000000100000602")],
  ["PID 1 has both handlers", false, 1, statusWith("0000000100004602")],
  ["the kernel reports no handlers", false, 1, statusWith("0000000000000000")],
  ["/proc is not mounted", false, 1, ""],
  ["the process is not PID 1", false, 7, statusWith("0000000100000602")],
])("if %s, hasMissedSigterm returns %s", (_, expected, pid, status) => {
  expect(hasMissedSigterm(pid, () => status)).toBe(expected);
});

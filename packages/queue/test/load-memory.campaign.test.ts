/** Tests that loading a checkpoint needs no heap for state that the memory budget counts as being outside it. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

const GROUPS = 200_000;
const PROGRAM = `
  import { Driver, resumed } from ${JSON.stringify(new URL("driver.ts", import.meta.url))};
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: {} }]);
  for (let sent = 0; sent < ${GROUPS}; ) {
    const messages = Array.from({ length: 1000 }, () => ({ size: 0, group: String(sent++) }));
    driver.run([{ op: "send", queue: 1, messages }]);
  }
  process.stdout.write(String(resumed(driver).machine.memory().messages));`;

test("a queue whose messages each have their own group loads with a small heap", () => {
  const flags = [
    "--max-old-space-size=64",
    "--conditions=dev",
    "--import=tsx",
    "--input-type=module",
  ];
  const options = { input: PROGRAM, encoding: "utf8" } as const;
  const { stdout, stderr } = spawnSync(process.execPath, flags, options);
  expect(stdout, stderr).toBe(String(GROUPS));
});

/** Tests the arguments of `kqueuey work`. The system tests run it with real applications. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const POST = ["--post", "http://127.0.0.1:21999"];

test.each([
  [[], "either --post URL, or a command"],
  [[...POST, "--", "true"], "either --post URL, or a command"],
  [["--post", "user:hunter2@localhost:21999"], "must be an http or https URL"],
  [[...POST, "--header", "Authorization: hunter2\r\nA: b"], "in printable ASCII"],
  [[...POST, "--header", "Content-Length: 1"], "cannot set Content-Length"],
  [["--header", "A: b", "--", "true"], "requires --post"],
  [["--concurrency", "0", "--", "true"], "from 1 to 1000"],
  [["--batch", "1001", "--", "true"], "from 1 to 1000"],
  [["--batch-wait", "1s", "--", "true"], "requires --batch"],
  [["--", "no-such-command"], "no-such-command was not found"],
  [["--", "/"], "is not executable"],
  [["--", "sh", "-u", "no-such-script.sh"], "the script no-such-script.sh was not found"],
])("work with %j is refused before it connects, and quotes no secret", async (args, text) => {
  const { run, connected } = setUp();
  const { code, err } = await run("work", "jobs", ...args);
  expect({ code, err, connected }).toEqual({
    code: 2,
    err: expect.stringContaining(text),
    connected: [],
  });
  expect(err).not.toContain("hunter2");
});

test("work exits with 3 if the queue does not exist", async () => {
  expect((await setUp().run("work", "jobs", "--", "true")).code).toBe(3);
});

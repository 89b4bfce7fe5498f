/** Tests how the error output of common runtimes is split into a reason and a stack trace. */
import { expect, test } from "vitest";
import { parseFailure } from "./failure-report.ts";

const TRACEBACK = `Traceback (most recent call last):
  File "/app/job.py", line 3, in charge
    return users[name]
           ~~~~~^^^^^^
`;

test.each([
  ["Python", `${TRACEBACK}KeyError: 'ann'`, "KeyError: 'ann'"],
  [
    "Python with a cause and two lines",
    `${TRACEBACK}KeyError: 1\n\nDuring handling of the above exception, another exception occurred:\n\n${TRACEBACK}db.UniqueViolation: duplicate key\nDETAIL:  it exists`,
    "db.UniqueViolation: duplicate key DETAIL: it exists",
  ],
  [
    "Python with a long message",
    `${TRACEBACK}SqlError:${"\nx".repeat(9)}`,
    `SqlError:${" x".repeat(9)}`,
  ],
  [
    "Python with an exception group",
    '  + Exception Group Traceback (most recent call last):\n  |   File "job.py", line 1, in charge\n  | ExceptionGroup: tasks (1 sub-exception)\n  +-+------- 1 -------\n    | KeyError: 1',
    "ExceptionGroup: tasks (1 sub-exception)",
  ],
  [
    "Node under npm, with a cause",
    `/app/job.js:1\nthrow error;\n^\n\n\u001b[31mTypeError: fetch\u001b[0m\nfailed\n    at charge (/app/job.js:1:7) {\n  [cause]: Error: refused\n      at connect (node:net:1:1)\n}\n\nNode.js v24.1.0\n${"npm error code 1\n".repeat(8)}`,
    "TypeError: fetch failed",
  ],
  [
    "Node after a handled error",
    "Error: retrying\n    at load (job.js:1:1)\nNotFound: no user\n    at charge (job.js:2:1)",
    "NotFound: no user",
  ],
  [
    "Go",
    "panic: no user\n\ngoroutine 1 [running]:\nmain.charge(...)\n\t/app/main.go:4\nexit status 2",
    "panic: no user",
  ],
  [
    "Ruby 3.3 with a cause",
    "job.rb:4:in `rescue in charge': no user (Shop::NotFound)\n\tfrom job.rb:6:in `<main>'\njob.rb:2:in `fetch': key not found (KeyError)\n\tfrom job.rb:6:in `<main>'",
    "Shop::NotFound: no user",
  ],
  [
    "Ruby 3.4",
    "job.rb:2:in 'Object#charge': undefined method 'id' for nil (NoMethodError)\n\n  user.id\n      ^^^\n\tfrom job.rb:4:in '<main>'",
    "NoMethodError: undefined method 'id' for nil",
  ],
  [
    "Java with a cause",
    'Exception in thread "main" java.lang.IllegalStateException: no user\n\tat Job.charge(Job.java:3)\nCaused by: java.io.IOException: closed\n\tat Job.load(Job.java:9)\n\t... 1 more',
    "java.lang.IllegalStateException: no user",
  ],
  [
    "PHP",
    "PHP Fatal error:  Uncaught RuntimeException: no user in /app/job.php:3\nStack trace:\n#0 /app/job.php(5): charge()\n#1 {main}\n  thrown in /app/job.php on line 3",
    "RuntimeException: no user",
  ],
])("the exception of %s is the reason, and its frames are the stack", (_name, text, reason) => {
  const report = parseFailure(`an earlier line\n${text}\n`);
  expect(report).toEqual({ reason, stack: expect.stringContaining("charge"), isException: true });
  expect(report.stack).not.toContain("an earlier line");
});

test.each([
  ["", "", undefined],
  ["no user\n", "no user", undefined],
  ["npm error missing script\n", "npm error missing script", undefined],
  ["psql: refused\n\tIs it running?\n", "psql: refused Is it running?", undefined],
  ["10%\r20%\rcurl: (22) 404\n", "curl: (22) 404", "10%\n20%\ncurl: (22) 404"],
])("the reason for the output %j is its last message", (text, reason, stack) => {
  expect(parseFailure(text)).toEqual({ reason, stack, isException: false });
});

test("an exception that the program logged earlier is not the reason", () => {
  const text = `${TRACEBACK}KeyError: 1\n${"continuing\n".repeat(50)}disk full`;
  expect(parseFailure(text).reason).toBe("disk full");
});

test.each([
  ["Python", `${'  File "job.py", line 1, in outer\n'.repeat(500)}${TRACEBACK.slice(35)}KeyError`],
  ["Java", `StackOverflowError\n\tat Job.charge()\n${"\tat Job.outer()\n".repeat(1_024)}`],
])("a long trace of %s keeps its innermost frames within 2 KiB", (_name, text) => {
  const { stack = "" } = parseFailure(text);
  expect([stack.includes("charge"), stack.length <= 2_048]).toEqual([true, true]);
});

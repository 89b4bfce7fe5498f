/** Tests reading a file of declared queues: its values, the ways in which people save it, and its errors. */
import { effectiveJobAttributes, errorMessage } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { DECLARATIONS_BYTES_MAX, type DeclaredQueue, readDeclarations } from "./declarations.ts";

function read(content: string | Uint8Array): readonly DeclaredQueue[] {
  const bytes = typeof content === "string" ? Buffer.from(content) : content;
  return readDeclarations("q.yaml", () => bytes).queues;
}

function errorOf(content: string | Uint8Array): string {
  try {
    read(content);
  } catch (error) {
    expect(error).toMatchObject({ code: "CONFIG_INVALID" });
    return errorMessage(error);
  }
  throw new Error("the file was accepted");
}

const SAMPLE = `queues:
  orders:
    visibilityTimeout: 2m  # Größe
    schedules:
      nightly:
        cron: "0 3 * * *"
        body: |
          größer
          zwei
`;

describe("a valid file", () => {
  test("settings become attributes, with the defaults of their parts filled in", () => {
    const [, orders] = read(`queues:
  orders:
    visibilityTimeout: 1.5m
    maximumMessageSize: 64KiB
    deadLetter: { queue: failed }
    attempts: 5
    retry: { initial: 10s, factor: 1.5 }
    limit: { rate: 600/m, inFlight: 5 }
    groupOverrides: { big: { rate: 5/s, burst: 1 }, internal: off }
    maxMessages: 100
    strictPriority: yes
  failed:
`);
    const jobs = effectiveJobAttributes(orders?.attributes.jobs);
    expect({ ...orders?.attributes, jobs }).toStrictEqual({
      visibilityTimeoutMs: 90_000,
      maximumMessageBytes: 65_536,
      deadLetter: { queue: "failed", maximumReceives: 5 },
      jobs: {
        retry: { initialMs: 10_000, maxMs: 3_600_000, factor: 1.5, jitterPercent: 20 },
        limit: { inFlight: 5, rate: { count: 600, perMs: 60_000, burst: 1 } },
        groupOverrides: { big: { rate: { count: 5, perMs: 1_000, burst: 1 } }, internal: {} },
        maxMessages: 100,
        strictPriority: true,
      },
    });
  });

  test("a setting that is off differs from one that is left out", () => {
    const [queue] = read("queues:\n  a: { deadLetter: off, limit: off, maxMessages: off }");
    expect(queue?.attributes).toStrictEqual({
      deadLetter: undefined,
      jobs: { limit: {}, maxMessages: 0 },
    });
  });

  test("every queue comes after its dead-letter queue, whatever the order in the file", () => {
    const to = (queue: string): string => `{ deadLetter: { queue: ${queue} }, attempts: 1 }`;
    const queues = read(
      `queues:\n  a: ${to("b")}\n  d: ${to("b")}\n  b: ${to("c")}\n  c: ${to("c")}`,
    );
    expect(queues.map(({ name }) => name)).toEqual(["c", "b", "a", "d"]);
  });

  test("names and bodies that look like numbers, booleans or built-in properties stay as written", () => {
    const queues = read(
      "queues:\n  007:\n  no: ~\n  __proto__:\n    schedules:\n      1.10: { every: 1s, body: 1.10 }",
    );
    expect(queues.map(({ name }) => name)).toEqual(["007", "no", "__proto__"]);
    expect(queues[2]?.schedules).toMatchObject([
      { name: "1.10", definition: { message: { body: "1.10" } } },
    ]);
  });

  test("hundreds of queues can merge two levels of anchors from x- keys", () => {
    const queues = Array.from(
      { length: 700 },
      (_, at) => `  q${at}: { delay: 2s, <<: [*work, *base] }\n`,
    );
    const base = "x-base: &base { delay: 1s, retention: 1h, receiveWait: 1s }";
    const file = `${base}\nx-work: &work { <<: *base, receiveWait: 3s }\nqueues:\n${queues.join("")}`;
    expect(read(file)[699]?.attributes).toEqual(
      read("queues:\n  q: { delay: 2s, retention: 1h, receiveWait: 3s }")[0]?.attributes,
    );
  });

  test.each(["null", "~", "off", "False"])("an unquoted %s turns a message option off", (word) => {
    const messageOf = (queue: string, options: string): unknown =>
      read(`queues:\n  ${queue}: { schedules: { s: { every: 1s, ${options} } } }`)[0]?.schedules[0]
        ?.definition.message;
    const options = `slot: ${word}, group: ${word}, ttl: ${word}, body: ${word}`;
    expect(messageOf("a", options)).toEqual({ body: word, attributes: {} });
    expect(messageOf("a.fifo", options)).toMatchObject({ groupId: word });
    expect(messageOf("a", `slot: "${word}"`)).toMatchObject({ slot: word });
  });

  test("an override keeps the parts of the group limit that it neither sets nor turns off", () => {
    const [queue] = read(`queues:
  q:
    groupLimit: { rate: 5/s, burst: 1, inFlight: 2 }
    groupOverrides: { a: { rate: 50/s }, b: { inFlight: off }, c: off, d: {} }`);
    expect(effectiveJobAttributes(queue?.attributes.jobs).groupOverrides).toEqual({
      a: { inFlight: 2, rate: { count: 50, perMs: 1_000, burst: 2 } },
      b: { rate: { count: 5, perMs: 1_000, burst: 1 } },
      c: {},
      d: {},
    });
  });

  test.each<[string, string | Uint8Array]>([
    ["a byte-order mark", `\uFEFF${SAMPLE}`],
    ["CRLF line endings", SAMPLE.replaceAll("\n", "\r\n")],
    ["CR line endings", SAMPLE.replaceAll("\n", "\r")],
    ["UTF-16LE", Buffer.from(`\uFEFF${SAMPLE}`, "utf16le")],
    ["UTF-16BE", Buffer.from(`\uFEFF${SAMPLE}`, "utf16le").swap16()],
    ["tabs as indentation", SAMPLE.replace(/^ +/gm, (spaces) => "\t".repeat(spaces.length / 2))],
    ["tabs after colons", SAMPLE.replaceAll(": ", ":\t")],
  ])("a file with %s gives the same queues and lines", (_, content) => {
    expect(read(content)).toEqual(read(SAMPLE));
    expect(read(content)[0]?.schedules[0]?.definition.message.body).toBe("größer\nzwei\n");
  });

  test("in a file that is indented with tabs, a multi-line body keeps its own tabs", () => {
    const [queue] = read(
      "queues:\n\ta:\n\t\tschedules:\n\t\t\ts:\n\t\t\t\tevery: 1s\n\t\t\t\tbody: |\n\t\t\t\t\tx\n\t\t\t\t\t\ty\n",
    );
    expect(queue?.schedules[0]?.definition.message.body).toBe("x\n\ty\n");
  });
});

describe("an invalid file", () => {
  test.each([
    ["retension: 1h", "queues.a.retension is an unknown key; did you mean retention?"],
    ["visibilityTimeout: 30", "queues.a.visibilityTimeout must have a unit"],
    ["visibilityTimeout: 13h", 'must be from 0s to 12h, not "13h"'],
    ["maxMessages: 0", "queues.a.maxMessages must be a whole number from 1 to"],
    ["limit:", "queues.a.limit has no value; write off"],
    ["limit: 10/s", 'queues.a.limit must have keys (rate, burst, inFlight), not "10/s"'],
    ["limit: { rate: 10 }", "queues.a.limit.rate must be a whole number per period"],
    ["limit: { rate: 200000/s }", "queues.a.limit.rate must be at most 100000/s"],
    ["limit: { burst: 10 }", "queues.a.limit.burst requires a rate"],
    ["limit: { rate: 1/d, burst: 1000 }", "burst is 1000; it must be a whole number from 1 to 365"],
    ["groupOverrides: { '': off }", "queues.a.groupOverrides is invalid"],
    ["retry: { factor: 2 }", "queues.a.retry.initial is missing"],
    ["retry: { initial: 1s, delay: 2s }", "retry.delay is an unknown key"],
    ["retry: { initial: 1m, max: 1s }", "max must not be shorter than the initial delay"],
    ["fifo: {}", "queues.a.fifo applies only to a FIFO queue"],
    ["deadLetter: { queue: x }\n    attempts: 1", "names x, which the file does not declare"],
    ["deadLetter: { queue: f.fifo }\n    attempts: 1", "must be a standard queue"],
    ["deadLetter: { queue: f.fifo }\n    attempts: 2", "replace deadLetter with attempts"],
    ["deadLetter: { queue: a }", "queues.a.deadLetter requires attempts"],
    ["deadLetter: { queue: a, attempts: 2 }", "write attempts next to deadLetter"],
    [
      "deadLetter: { queue: a, maximumReceives: 2 }\n    attempts: 2",
      "deadLetter.maximumReceives is an unknown key",
    ],
    ["retry: { initial: 1s, maxDelay: 1m }", "retry.maxDelay is an unknown key"],
    ["retry: { initial: 1s, attempts: 3 }", "write attempts next to retry"],
    ["schedules: [a]", 'queues.a.schedules must have one "name:" for each entry, not a list'],
    ["schedules: { s: { body: x } }", "queues.a.schedules.s must have either cron or every"],
    ["schedules: { s: { cron: 0 3 * * } }", "queues.a.schedules.s.cron is invalid"],
    ["schedules: { s: { cron: 0 3 30 2 * } }", "never matches a date"],
    ["schedules: { s: { cron: 0 3 * * *, timeZone: Berlin } }", "s.timeZone is invalid"],
    ['schedules: { s: { every: 1s, body: {"a": 1} } }', "put JSON in single quotes"],
    ["schedules: { s: { every: 1s, attributes: { a b: c } } }", "attribute name"],
    ["schedules: { ' a': { every: 1s } }", "the schedule name"],
    ["delay: */5 * * * *", "a value that starts with * or @ must be in quotes"],
    ["delay: *short", "the alias *short has no anchor"],
    ["limit: &own { <<: *own }", "the alias *own is inside the value"],
    ["<<: \u00a0*defaults", "merges has a non-breaking space"],
    ["<<: defaults", "<< must be followed by a mapping"],
    ["delay: !Ref Delay", "invalid YAML"],
    ["delay: {{ .Values.delay }}", "a key must be plain text"],
    ["receiveWait: 2s", "receiveWait appears twice; the first is on line 4"],
  ])("the setting `%s` is reported with its line", (setting, expected) => {
    const message = errorOf(`queues:\n  f.fifo:\n  a:\n    receiveWait: 1s\n    ${setting}\n`);
    expect(message).toMatch(/^q\.yaml:5: /);
    expect(message).toContain(expected);
  });

  test.each([
    ["", "q.yaml:1: queues is missing"],
    ["x-a: &a\n  delay:\u00a01s\nqueues: { q: { <<: *a } }", "merges has a non-breaking space"],
    ["- a", "q.yaml:1: the file must have keys (queues, topics), not a list"],
    ["queues:\nstreams:", "q.yaml:2: streams is an unknown key; the keys here are queues, topics"],
    ["queues:\n  a.b:", "q.yaml:2: queues.a.b has an invalid name"],
    ["queues:\n  a:\n\tb:", "q.yaml:3: this line is indented with a tab, but others with spaces"],
    ["queues:\n\u00a0\u00a0a:", "q.yaml:2: \u00a0\u00a0a is indented with non-breaking spaces"],
    [
      "queues:\n  a:\n    delay:\u00a01s\n    retention: 1h",
      "q.yaml:3: this line has a non-breaking space",
    ],
    ["queues:\n  a:\n    delay:\u00a01s", "which has a non-breaking space"],
    ["queues:\n  a:\n    delay:", "q.yaml:3: queues.a.delay has no value"],
    ["```yaml\nqueues:\n```", "q.yaml:1: this line is a Markdown code fence"],
    ["queues:\n---\nqueues:", "q.yaml:2: a second YAML document starts here"],
    [
      "queues:\n  a:\n    partitions: 2\n    maxMessages: 5",
      "q.yaml:4: queues.a.maxMessages is not",
    ],
    ["queues:\n  a.fifo:\n    partitions: 2", "q.yaml:3: queues.a.fifo.partitions requires fifo."],
    [
      "queues:\n  a.fifo:\n    schedules:\n      s: { every: 1s }",
      "q.yaml:4: queues.a.fifo.schedules.s must have a group",
    ],
    [
      "queues:\n  a: { deadLetter: { queue: b }, attempts: 1 }\n  b: { deadLetter: { queue: a }, attempts: 1 }",
      "q.yaml:3: queues.b.deadLetter.queue names a, whose own dead letters lead back to b",
    ],
  ])("the file %j is rejected", (content, expected) => {
    expect(errorOf(content)).toContain(expected);
  });

  test("all problems are reported together, in the order of their lines, up to twenty", () => {
    const queues = Array.from({ length: 22 }, (_, at) => `  q${at}: { delay: soon }\n`);
    const lines = errorOf(`queues:\n${queues.join("")}colour: red`).split("\n  ");
    expect(lines).toHaveLength(22);
    expect([lines[0], lines[1]?.slice(0, 9), lines.at(-1)]).toEqual([
      "23 problems:",
      "q.yaml:2:",
      "and 3 more",
    ]);
  });

  test("aliases may stand for at most 64 MiB", () => {
    const levels = Array.from(
      { length: 19 },
      (_, at) => `x-${at + 1}: &a${at + 1} [*a${at}, *a${at}]`,
    );
    const fileOf = (count: number): string =>
      ["queues:", "x-0: &a0 a", ...levels.slice(0, count)].join("\n");
    expect(read(fileOf(18))).toEqual([]);
    expect(errorOf(fileOf(19))).toContain("q.yaml:21: the aliases up to here stand for more than");
  });

  test("control characters of a key do not reach the terminal", () => {
    expect(errorOf('"\\e[2J": 1\nqueues:')).toContain("q.yaml:1: \uFFFD[2J is an unknown key");
  });

  test("a file in another encoding, or above the size limit, is not parsed", () => {
    expect(errorOf(Buffer.from("queues:\n  größe:", "latin1"))).toContain(
      "q.yaml cannot be read: line 2 is not valid UTF-8",
    );
    expect(errorOf(Buffer.alloc(DECLARATIONS_BYTES_MAX + 1, "#"))).toContain("it is larger than");
  });
});

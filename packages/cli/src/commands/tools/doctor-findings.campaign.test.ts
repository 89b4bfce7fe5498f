/** Tests how `kqueuey doctor` shows the findings that the nodes report, and the lack of them. */
import { type Finding, NODE_HEADER } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { judgedAs, PASSED, startHttpNode } from "../../testing/http-node.ts";

const SLOW: Finding = {
  ...PASSED,
  kind: "disk.slow",
  severity: "warning",
  what: "is slow",
  next: "fix it",
};

async function runDoctor(handler: Parameters<typeof startHttpNode>[0], nodes = [{}], cluster = {}) {
  const { url, close } = await startHttpNode(handler);
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus(
    nodes.map((node) => ({ clientUrl: url, ...node })),
    cluster,
  );
  return (...args: string[]) => t.run("doctor", "--endpoint", url, ...args);
}

test.each([
  ["ok", 0, "NOTE"],
  ["warning", 5, "WARN"],
  ["critical", 4, "FAIL"],
] as const)(
  "a node's finding with the severity %s makes doctor exit with %d",
  async (severity, code, label) => {
    const doctor = await runDoctor(judgedAs({ findings: [{ ...SLOW, severity }] }));
    expect(await doctor()).toMatchObject({
      code,
      out: expect.stringMatching(`${label} +node 1 +is slow\n +next: fix it`),
    });
    const { subject, ...fields } = SLOW;
    expect(JSON.parse((await doctor("--json")).out).findings).toContainEqual({
      ...fields,
      severity,
      where: subject,
    });
  },
);

test.each([
  [404, ""],
  [200, "{}"],
  [200, '{"findings":[]}'],
  [200, '{"findings":[7]}'],
])(
  "a node that responds with %d and '%s' is not judged, but its conditions still show",
  async (status, body) => {
    const doctor = await runDoctor(
      (_, response) => void response.writeHead(status).end(body),
      [{ conditions: ["replica.behind"] }],
    );
    const { code, out } = await doctor();
    expect(out).toMatch(/^WARN +node 1 +could not be judged/m);
    expect(out).toMatch(/^WARN +node 1 +is behind/m);
    expect(code).toBe(5);
  },
);

test("behind an endpoint of release 2.0.0, a node is not judged, but is not called unreachable", async () => {
  const doctor = await runDoctor(
    (request, response) => {
      if (request.url?.startsWith("/metrics")) response.setHeader(NODE_HEADER, "1").end();
      else response.writeHead(404).end();
    },
    [{ clientUrl: "http://127.0.0.1:1" }],
  );
  expect(await doctor()).toMatchObject({
    code: 5,
    out: expect.stringContaining("could not be judged"),
  });
});

test.each([
  [true, 0],
  [false, 5],
])(
  "if the key may not read metrics and inspectsOnly is %s, doctor exits with %d",
  async (inspectsOnly, code) => {
    const body = JSON.stringify({ findings: [PASSED] });
    const doctor = await runDoctor((_, response) => void response.end(body), [{}], {
      inspectsOnly,
    });
    expect(await doctor()).toMatchObject({
      code,
      out: expect.stringContaining("metrics cannot be read"),
    });
  },
);

test("failing calls that several nodes report are one warning", async () => {
  const doctor = await runDoctor(judgedAs({ findings: [{ ...SLOW, subject: "queues" }] }), [
    {},
    {},
  ]);
  expect((await doctor()).out).toMatch(/^WARN +queues +is slow\n.*\n1 problem found\n$/s);
});

test("a node's finding about a deleted topic is listed once, with the topic's name", async () => {
  const doctor = await runDoctor(judgedAs({ findings: [{ ...SLOW, subject: "topic gone" }] }), [
    {},
    {},
  ]);
  const { findings } = JSON.parse((await doctor("--json")).out);
  expect(findings.filter(({ what }: Finding) => what === SLOW.what)).toMatchObject([
    { severity: "warning", where: "topics", topic: "gone" },
  ]);
});

test("doctor says that the checks of a node that has just started cover only a short time", async () => {
  const fresh = await runDoctor(judgedAs({ findings: [{ ...PASSED, evidenceMs: 20_000 }] }));
  expect((await fresh()).out).toMatch(
    /^OK .*checks passed, but those of node 1 cover only the 20s since it started/m,
  );
  expect((await (await runDoctor(judgedAs()))()).out).not.toContain("since it started");
});

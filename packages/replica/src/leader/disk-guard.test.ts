/** Tests which acknowledgements a leader admits on full disks, and how the others wait for room. */
import { monotonic, must, nodeId } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { AdmissionBench, QUEUE } from "../../test/admission-bench.ts";
import { completeOf, jobOf } from "../../test/job-commands.ts";
import { creationOf, sendOf } from "../testing/manual-log.ts";
import { decodeRequest, encodeRequest } from "../wire/request.ts";
import { COMPLETION_WAIT_MS, WAITING_LEASE_MS } from "./waiting-completions.ts";

const NEXT = queueId(2);
const segmentBytes = 65_536;

/** Leases a job of 300 bytes on full disks with this room, and returns the request that completes it. */
function setUp(segments: number, followUpBytes: number, targetBytes = 2_000) {
  const bench = new AdmissionBench();
  bench.log.write(creationOf(NEXT, "next"), sendOf(NEXT, ["x".repeat(targetBytes)]));
  bench.log.write(sendOf(QUEUE, ["x".repeat(300)]));
  bench.isFull = true;
  bench.room = { roomBytes: segments * segmentBytes, segmentBytes };
  const followUp = { ...jobOf("x".repeat(followUpBytes)), target: NEXT, isFifo: false };
  const command = completeOf(bench.log.receive(QUEUE, 1), "", [followUp]);
  return { bench, request: { kind: "command", command } as const };
}

test.each([
  ["a larger follow-up", 2.5, 600, 2_000],
  ["an equally large follow-up", 2, 300, 2_000],
  ["a much smaller follow-up", 1, 1, 2_000],
  ["a larger follow-up for an almost empty queue", 1, 600, 1],
])("%s must leave a room of %d segments", (_, floor, followUpBytes, targetBytes) => {
  const proposed = [floor, floor + 1 / 64].map((segments) => {
    const { bench, request } = setUp(segments, followUpBytes, targetBytes);
    bench.submit(request);
    return bench.proposed.length;
  });
  expect(proposed).toEqual([0, 1]);
});

test("a waiting acknowledgement is proposed once there is room, unless its caller has gone", () => {
  const { bench, request } = setUp(0, 1);
  const { replies } = bench.submit(request);
  bench.submit(request).ticket.cancelled = true;
  bench.room = { roomBytes: 3 * segmentBytes, segmentBytes };
  bench.requests.completions.run(monotonic(100));
  expect([replies.length, bench.proposed.length]).toEqual([0, 1]);
});

test("an acknowledgement that finds no room is refused after its wait, and keeps its lease", () => {
  const { bench, request } = setUp(0, 1);
  const { log } = bench;
  log.nowMs += 29_000;
  bench.clusterNow = log.nowMs;
  const { replies } = bench.submit(request);
  log.write(...bench.commands);
  bench.clusterNow += COMPLETION_WAIT_MS;
  bench.requests.completions.run(monotonic(100));
  expect(replies).toMatchObject([{ code: "STORAGE_FULL" }]);
  log.nowMs += WAITING_LEASE_MS - 1;
  expect(log.receive(QUEUE, 1).count).toBe(0);
});

test("an acknowledgement in a batch is throttled at once if it finds no room, and keeps its lease", () => {
  const { bench, request } = setUp(0, 1);
  bench.log.nowMs += 29_000;
  bench.clusterNow = bench.log.nowMs;
  const forwarded = decodeRequest(encodeRequest({ mustNotWait: true, ...request }));
  expect(bench.submit(must(forwarded, "a request")).replies).toMatchObject([{ code: "THROTTLED" }]);
  bench.log.write(...bench.commands);
  bench.log.nowMs += WAITING_LEASE_MS - 1;
  expect(bench.log.receive(QUEUE, 1).count).toBe(0);
});

test("at most 1,024 acknowledgements wait, and a step-down redirects them", () => {
  const { bench, request } = setUp(0, 1);
  const waiting = Array.from({ length: 1_024 }, () => bench.submit(request));
  expect(bench.immediateReply(request)).toBe("THROTTLED");
  bench.requests.loseAll(nodeId(2));
  expect(waiting.at(-1)?.replies).toEqual([{ kind: "not-leader", leader: 2 }]);
});

test.each([
  { canHandOver: true, code: "THROTTLED" },
  { canHandOver: false, code: "STORAGE_FULL" },
])(
  "a full leader refuses a send with $code if the other voters' ability to take over is $canHandOver",
  ({ canHandOver, code }) => {
    const bench = new AdmissionBench();
    bench.isFull = true;
    bench.canHandOver = canHandOver;
    expect(bench.immediateReply({ kind: "command", command: sendOf(QUEUE, ["x"]) })).toBe(code);
  },
);

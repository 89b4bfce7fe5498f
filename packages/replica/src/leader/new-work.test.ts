/** Tests how a leader paces sends, and that the commands of workers pass them. */
import { ByteWriter, monotonic, NEW_WORK_WAITS, nodeId } from "@kqueuey/base";
import { encodeUndelivered, fencingToken, NO_REQUEST_ID, sequence } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { AdmissionBench, QUEUE } from "../../test/admission-bench.ts";
import { sendOf } from "../testing/manual-log.ts";

const PER_RUN = 256;

function send(bench: AdmissionBench, count: number, body = "job") {
  const command = sendOf(QUEUE, [body]);
  return Array.from({ length: count }, () => bench.submit({ kind: "command", command }, 0));
}

/** Returns a leader that has as many sends in flight as it allows. */
function saturated(): AdmissionBench {
  const bench = new AdmissionBench();
  for (let run = 0; run < 8; run++) {
    send(bench, PER_RUN);
    bench.requests.run(monotonic(0));
  }
  expect(bench.commands.splice(0)).toHaveLength(8 * PER_RUN);
  return bench;
}

test("the rest of a burst is proposed in the next run, in order and without the cancelled sends", () => {
  const bench = new AdmissionBench();
  send(bench, PER_RUN);
  send(bench, 1, "a");
  for (const { ticket } of send(bench, 1, "b")) ticket.cancelled = true;
  send(bench, 1, "c");
  expect(bench.commands.splice(0)).toHaveLength(PER_RUN);
  expect(bench.requests.isDue).toBe(true);
  bench.requests.run(monotonic(1));
  expect(bench.commands).toEqual([sendOf(QUEUE, ["a"]), sendOf(QUEUE, ["c"])]);
});

test("a send waits for those in flight, and is refused without a proposal when it is overdue", () => {
  const bench = saturated();
  const [first, second] = send(bench, 2);
  expect(bench.requests.isDue).toBe(false);
  bench.proposed[0]?.settled({ kind: "done", changed: true, replayed: false });
  bench.requests.run(monotonic(NEW_WORK_WAITS.burstMs));
  expect(bench.commands).toHaveLength(1);
  expect([first?.replies, second?.replies]).toMatchObject([[], [{ code: "THROTTLED" }]]);
});

test("waiting sends are limited in size, and do not delay a command that ends a lease", () => {
  const bench = saturated();
  expect(send(bench, 100).at(-1)?.replies).toMatchObject([{ code: "THROTTLED" }]);
  const writer = new ByteWriter();
  const leases = [{ sequence: sequence(1), token: fencingToken(1) }];
  encodeUndelivered(writer, { requestId: NO_REQUEST_ID, queueId: QUEUE, leases });
  const command = writer.take();
  bench.mayUndo = true;
  bench.command(command);
  expect(bench.commands).toEqual([command]);
});

test("a leader that steps down redirects the waiting sends", () => {
  const bench = saturated();
  const [waiting] = send(bench, 1);
  bench.requests.loseAll(nodeId(2));
  expect(waiting?.replies).toEqual([{ kind: "not-leader", leader: 2 }]);
});

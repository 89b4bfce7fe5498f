/** Tests what the brokers of a cluster do with a parent that has an added place, or is closed. */
import { ByteWriter, must } from "@kqueuey/base";
import { encodeClaimPlace, encodeCloseParents, type ParentAddress, sequence } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message } from "../../../test/partition-bench.ts";
import type { NewMessage } from "../broker.ts";
import { callEngine } from "../calls/engine-call.ts";

/** A cluster whose queue `parents` has a parent that was sent with two children, and has a third place by a claim. */
async function openWithClaim() {
  const bench = new JobBench({ nodes: 3 });
  await bench.create("parents");
  const id = await bench.sendOne("parents", "parent", {
    deduplicationId: "k",
    job: { children: 2 },
  });
  const entry = bench.cluster.leader.engine.replica(METADATA_GROUP)?.machine.findQueue("parents");
  const { group, queueId } = must(entry, "the queue");
  const parent: ParentAddress = { group, queueId, sequence: sequence(1) };
  const follower = bench.cluster.nodes.find((node) => node !== bench.cluster.leaderOf(group));
  const propose = (encode: (writer: ByteWriter) => void): Promise<unknown> => {
    const writer = new ByteWriter();
    encode(writer);
    const request = { kind: "command", command: writer.take(), caller: undefined } as const;
    return bench.finish(callEngine(must(follower, "a follower").engine, group, request));
  };
  const claim = { parent, fingerprint: new Uint8Array(8) };
  expect(await propose((writer) => encodeClaimPlace(writer, claim))).toMatchObject({
    outcome: { result: { kind: "added", index: 2 } },
  });
  /** Returns "stored", "duplicate" or the text of the error. */
  const send = async (fields: Partial<NewMessage>): Promise<string> => {
    const [sent] = await bench.run((broker) =>
      broker.send(context(), "parents", [message("m", fields)]),
    );
    const result = must(sent, "a result");
    if (!result.ok) return result.error.message;
    return result.duplicate === true ? "duplicate" : "stored";
  };
  const force = (): Promise<unknown> => {
    const change = { target: { messageId: id }, delayMs: 0, acceptsIncomplete: true };
    return bench.run((broker) => broker.rescheduleMessage(context(), "parents", change));
  };
  const close = (): Promise<unknown> => propose((writer) => encodeCloseParents(writer, [parent]));
  return { bench, id, send, force, close };
}

test("a repeated parent is compared with the total of its first send, before and after its release", async () => {
  const { send, force } = await openWithClaim();
  const repeat = (children: number) => send({ deduplicationId: "k", job: { children } });
  expect(await repeat(2)).toBe("duplicate");
  expect(await repeat(3)).toContain("was sent with 2 children instead of 3");
  await force();
  expect(await repeat(2)).toBe("duplicate");
  expect(await repeat(3)).toContain("was not sent as a parent of 3 children");
});

test("a plain child cannot take an added place", async () => {
  const { id, send } = await openWithClaim();
  const child = (index: number) => send({ job: { parent: { queue: "parents", id, index } } });
  expect(await child(1)).toBe("stored");
  expect(await child(2)).toContain("the child has the index 2, but its parent has 2 children");
});

test("a closed parent refuses a reschedule that accepts incomplete work, and can be cancelled", async () => {
  const { bench, id, force, close } = await openWithClaim();
  expect(await close()).toMatchObject({ outcome: { isClosed: [true] } });
  await expect(force()).rejects.toThrow("so it never runs");
  expect(await bench.cancel("parents", id)).toBe("cancelled");
});

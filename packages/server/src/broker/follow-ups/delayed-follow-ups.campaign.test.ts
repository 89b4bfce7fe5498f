/** Tests that a follow-up message which is delayed in transit does not replace a newer message of its slot. */
import { COMMAND } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { message } from "../../../test/partition-bench.ts";

const job = { slot: "document" };

class Bench extends JobBench {
  async followUp(source: string, body: string, isKeyed: boolean): Promise<void> {
    await this.sendOne(source, "job");
    const sent = message(body, { job, ...(isKeyed && { deduplicationId: body }) });
    const messages = [{ queue: "index", message: sent }];
    await this.complete(source, await this.receiveOne(source), { messages });
  }

  /** Keeps the next delivery at its node, as an election would. The result lets all messages arrive. */
  delayDelivery(): () => void {
    let resume: (() => void) | undefined;
    for (const { engine } of this.cluster.nodes) {
      const call = engine.call.bind(engine);
      engine.call = (group, request, done) => {
        const isDelivery =
          request.kind === "command" &&
          (request.isTransfer === true || request.command[0] === COMMAND.deliver);
        if (!isDelivery || resume !== undefined) return call(group, request, done);
        resume = () => call(group, request, done);
        return 0;
      };
    }
    return () => {
      expect(resume).toBeDefined();
      resume?.();
      this.cluster.advance(1_000);
    };
  }
}

test.for([
  { isKeyed: false, partitions: 1 },
  { isKeyed: true, partitions: 1 },
  { isKeyed: false, partitions: 3 },
  { isKeyed: true, partitions: 3 },
])(
  "the later send wins its slot (keyed: $isKeyed, partitions: $partitions)",
  async ({ isKeyed, partitions }) => {
    const bench = new Bench();
    for (const source of ["edits", "other"]) await bench.create(source);
    await bench.create("index", partitions === 1 ? {} : { partitions });
    const send = (body: string) => bench.sendOne("index", body, { job });
    for (const rival of ["send", "edits", "other"]) {
      const arrive = bench.delayDelivery();
      await bench.followUp("edits", `before ${rival}`, isKeyed);
      await (rival === "send" ? send(rival) : bench.followUp(rival, rival, isKeyed));
      arrive();
      expect(await bench.texts("index")).toEqual([rival]);
    }
    await send("older");
    const arrive = bench.delayDelivery();
    await bench.followUp("edits", "newer", isKeyed);
    arrive();
    expect(await bench.texts("index")).toEqual(["newer"]);
  },
);

test("a follow-up message that waits for room yields to a newer job that is running", async () => {
  const bench = new Bench();
  await bench.create("edits");
  await bench.create("index", { jobs: { maxMessages: 1 } });
  const arrive = bench.delayDelivery();
  await bench.followUp("edits", "older", true);
  await bench.sendOne("index", "newer", { job });
  const running = await bench.receiveOne("index");
  arrive();
  await bench.complete("index", running);
  bench.cluster.advance(1_000);
  expect(await bench.texts("index")).toEqual([]);
});

/** Tests following a history in whole clusters. Each call goes to another node. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { bodiesOf, context, numbered } from "../../../test/partition-bench.ts";

const HISTORY = { jobs: { historyMs: 20_000 } };

class FollowBench extends JobBench {
  cursor = "";

  /** Reads to the end in small pages. Returns the bodies, and "gap" for each gap. */
  async follow(): Promise<string[]> {
    const query = {
      state: "finished",
      after: 0,
      limit: 3,
      bodyBytes: 99,
      cursor: this.cursor,
    } as const;
    const page = await this.run((broker) => broker.peekMessages(context(), "q", query));
    const { cursor, hasMore, hasGap } = must(page.follow, "a position");
    this.cursor = cursor;
    const rest = hasMore ? await this.follow() : [];
    return [...(hasGap ? ["gap"] : []), ...bodiesOf(page.messages), ...rest];
  }

  async work(...bodies: string[]): Promise<void> {
    await this.sendEach("q", bodies);
    await this.drain("q");
  }
}

async function start(): Promise<FollowBench> {
  const bench = new FollowBench();
  await bench.create("q", HISTORY);
  await bench.work("earlier");
  expect(await bench.follow()).toEqual([]);
  return bench;
}

test("each record is returned once across a failover and changes of partitions", async () => {
  const bench = await start();
  await bench.work("a", "b");
  bench.failOver("q");
  expect(await bench.follow()).toEqual(["a", "b"]);
  for (const partitions of [3, 2]) {
    const bodies = numbered(`m${partitions}`, 8);
    await bench.work(...bodies.slice(0, 4));
    await bench.set("q", { partitions });
    await bench.work(...bodies.slice(4));
    expect((await bench.follow()).sort()).toEqual(bodies);
  }
  // Neither the expiry of records that were read nor the removal of their partitions is a gap.
  while (bench.partitionsOf("q").length > 2) {
    bench.cluster.advance(10_000);
    expect(await bench.follow()).toEqual([]);
  }
});

test.each<[string, (bench: FollowBench) => unknown]>([
  ["expires", (bench) => bench.cluster.advance(21_000)],
  [
    "is deleted by turning the history off",
    async (bench) => {
      await bench.set("q", { jobs: { historyMs: 0 } });
      bench.cluster.advance(10);
      await bench.set("q", HISTORY);
    },
  ],
  [
    "is removed with its partition",
    async (bench) => {
      await bench.set("q", { partitions: 2 });
      bench.cluster.advance(21_000);
      bench.awaitRetirement("q");
    },
  ],
  [
    "is deleted with its queue",
    async (bench) => {
      await bench.run((broker) => broker.deleteQueue(context(), "q"));
      await bench.create("q", HISTORY);
    },
  ],
])("an unread record that %s is reported as a gap once", async (_, lose) => {
  const bench = await start();
  await bench.work("missed");
  await lose(bench);
  await bench.work("later");
  expect(await bench.follow()).toEqual(["gap", "later"]);
  expect(await bench.follow()).toEqual([]);
});

test("a malformed cursor is refused", async () => {
  const bench = new FollowBench({ nodes: 1 });
  await bench.create("q", HISTORY);
  for (const cursor of ["x", "1.2", "1.2_3.-4.5", "1.2_3.1e99.5"]) {
    bench.cursor = cursor;
    await expect(bench.follow()).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  }
});

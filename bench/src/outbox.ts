/**
 * Workload W11: measures the outbox relay between PostgreSQL and a cluster, with fsync in both. It has three phases:
 * PostgreSQL takes batched inserts as fast as it can, the relay drains a backlog, and the relay follows inserts at a
 * fixed rate. The trial fails unless the queue ends with one message per row.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { Program } from "../../test/system/harness/node-process.ts";
import { HAS_POSTGRES, Postgres } from "../../test/system/harness/postgres.ts";
import { until } from "../../test/system/harness/until.ts";
import type { Measurements } from "./load-protocol.ts";
import { kqueuey } from "./systems/kqueuey.ts";
import { withSystem } from "./trial.ts";
import type { Workload } from "./workload.ts";

type Connection = Awaited<ReturnType<Postgres["connect"]>>;

const QUEUE = "bench";
const BODY_BYTES = 128;
const ROWS_PER_SECOND = 10_000;
const ROWS_PER_INSERT = 500;
const SECONDS_MAX = 20;
const INSERT = `INSERT INTO kqueuey_outbox (queue, body)
  SELECT '${QUEUE}', lpad(n::text, ${BODY_BYTES}) FROM generate_series(1, ${ROWS_PER_INSERT}) n`;
const OLDEST_ROW = `SELECT date_part('epoch', clock_timestamp() - created_at) * 1000 AS ms
  FROM kqueuey_outbox ORDER BY id LIMIT 1`;

/** W11. */
export const OUTBOX: Workload = {
  name: "outbox",
  alias: "W11",
  title: `rows from a PostgreSQL outbox, ${BODY_BYTES} B`,
  bodyBytes: BODY_BYTES,
  metrics: [
    { name: "drainPerSecond", label: "rows/s from a backlog", moreIsBetter: true },
    { name: "insertPerSecond", label: "inserted rows/s without a relay", moreIsBetter: true },
    { name: "perSecond", label: "rows/s at 10,000 offered", moreIsBetter: true },
    { name: "oldestRowMs", label: "oldest row at that rate, ms", moreIsBetter: false },
  ],
  fixedWarmUpSeconds: 0,
  appliesTo: (system) => system === kqueuey && HAS_POSTGRES,
  loadSeconds: ({ seconds }) => 10 + 2 * Math.min(seconds, SECONDS_MAX),
  run: (system, _, { seconds }) =>
    withSystem(system, async ({ target }) => {
      const postgres = await Postgres.create();
      const rows = ROWS_PER_SECOND * Math.ceil(Math.min(seconds, SECONDS_MAX));
      return measure(postgres, target.addresses, rows).finally(() => postgres.stop());
    }),
};

async function measure(
  postgres: Postgres,
  endpoints: readonly string[],
  rows: number,
): Promise<Measurements> {
  const connection = await postgres.connect();
  const client = createClient({ endpoints });
  const rateOf = async (phase: () => Promise<unknown>): Promise<number> => {
    const startedMs = performance.now();
    await phase();
    return (1_000 * rows) / (performance.now() - startedMs);
  };
  const drain = (): Promise<unknown> =>
    until(async () => (await oldestAgeMs(connection)) === undefined, { what: "an empty outbox" });
  let relay: Program | undefined;
  try {
    const schema = new Program(["outbox", "schema"]);
    await schema.ended();
    await connection.query(schema.stdout);
    await client.ensureQueue(QUEUE);
    const insertPerSecond = await rateOf(async () => {
      for (let done = 0; done < rows; done += ROWS_PER_INSERT) await connection.query(INSERT);
    });
    relay = new Program(["outbox", "relay", "--database", postgres.url, "-e", endpoints.join()]);
    await until(() => relay?.stdout.includes("outbox.started"), { what: "the relay to start" });
    const drainPerSecond = await rateOf(drain);
    let oldestRowMs = 0;
    const perSecond = await rateOf(async () => {
      oldestRowMs = await insertAtRate(connection, rows);
      await drain();
    });
    const { available } = await client.describeQueue(QUEUE);
    if (available !== 2 * rows) throw new Error(`${2 * rows} rows became ${available} messages`);
    return { insertPerSecond, drainPerSecond, perSecond, oldestRowMs };
  } finally {
    await Promise.all([relay?.kill(), client.close(), connection.end()]);
  }
}

/** Inserts on a fixed schedule, and returns the highest age of a row that it saw after an insert. */
async function insertAtRate(connection: Connection, rows: number): Promise<number> {
  const startedMs = performance.now();
  let oldestMs = 0;
  for (let done = ROWS_PER_INSERT; done <= rows; done += ROWS_PER_INSERT) {
    await sleep(Math.max(0, startedMs + (1_000 * done) / ROWS_PER_SECOND - performance.now()));
    await connection.query(INSERT);
    oldestMs = Math.max(oldestMs, (await oldestAgeMs(connection)) ?? 0);
  }
  return oldestMs;
}

async function oldestAgeMs(connection: Connection): Promise<number | undefined> {
  return (await connection.query<{ ms: number }>(OLDEST_ROW)).rows[0]?.ms;
}

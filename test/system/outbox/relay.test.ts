/** Runs `kqueuey outbox` between a real PostgreSQL server and a real cluster, and crashes each of the three. */
import { readFileSync } from "node:fs";
import { createClient, type Message } from "@kqueuey/client";
import { Client } from "pg";
import { afterAll, beforeEach, expect, onTestFailed, onTestFinished, test } from "vitest";
import { run } from "../harness/commands.ts";
import { shareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { HAS_POSTGRES, Postgres } from "../harness/postgres.ts";
import { until } from "../harness/until.ts";

const GUIDE = new URL("../../../docs/guides/outbox.md", import.meta.url);
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
const sharedCluster = shareCluster();
let sharedPostgres: Postgres | undefined;
let schema: string | undefined;

beforeEach(({ skip }) => skip(!HAS_POSTGRES, "PostgreSQL is not installed"));
afterAll(() => sharedPostgres?.stop());

async function setUp() {
  sharedPostgres ??= await Postgres.create();
  schema ??= (await run(["outbox", "schema"])).stdout;
  const postgres = sharedPostgres;
  await postgres.query(`${schema} TRUNCATE kqueuey_outbox, kqueuey_outbox_batches`);
  const cluster = await sharedCluster();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  const env = { KQUEUEY_OUTBOX_DATABASE: postgres.url, KQUEUEY_ENDPOINT: cluster.endpoints.join() };
  const startRelay = (...flags: string[]): Program => {
    const relay = new Program(["outbox", "relay", ...flags], { env });
    onTestFailed(() => console.log(relay.output));
    onTestFinished(() => relay.kill());
    return relay;
  };
  const untilCount = (count: number, from = "kqueuey_outbox") =>
    until(async () => (await postgres.query(`SELECT FROM ${from}`)).length === count, {
      what: `${count} rows in ${from}`,
      // Each query starts a server process.
      intervalMsMin: 100,
    });
  const drain = async (queue: string): Promise<Message[]> => {
    const messages = await client.queue(queue).receive({ maxMessages: 1_000 });
    await Promise.all(messages.map((message) => message.ack()));
    return messages.length === 0 ? [] : [...messages, ...(await drain(queue))];
  };
  const untilDepth = (queue: string, depth: number) =>
    until(async () => (await client.describeQueue(queue)).available >= depth, {
      what: `${depth} messages in ${queue}`,
    });
  /** Runs SQL in a transaction that stays open. */
  const begin = async (sql: string) => {
    const connection = await postgres.connect();
    onTestFinished(() => connection.end());
    await connection.query(`BEGIN; ${sql}`);
    return connection;
  };
  return { postgres, cluster, client, startRelay, untilCount, untilDepth, drain, begin };
}

/** Returns the SQL that inserts the numbers from `first` to `last` in five groups. */
function insertNumbers(name: string, first: number, last: number): string {
  return `INSERT INTO kqueuey_outbox (${name.startsWith("topic") ? "topic" : "queue"}, body, group_id)
    SELECT '${name}', n, n % 5 FROM generate_series(${first}, ${last}) n;`;
}

/** Expects each number from 1 to `count` once, and in a FIFO queue in the order of its group. */
function expectNumbers(name: string, messages: readonly Message[], count: number): void {
  const order = (a: number, b: number) => (name.endsWith(".fifo") ? (a % 5) - (b % 5) : a - b);
  const expected = Array.from({ length: count }, (_, at) => at + 1);
  expect(textsOf(messages).map(Number).sort(order), name).toEqual(expected.sort(order));
}

function textsOf(messages: readonly Message[]): string[] {
  return messages.map(({ body }) => Buffer.from(body).toString());
}

test("the guide's rows arrive with their options, a late commit arrives, and a rollback does not", async () => {
  const { postgres, client, startRelay, untilCount, untilDepth, drain, begin } = await setUp();
  for (const name of ["emails", "billing", "late"]) await client.ensureQueue(name);
  await client.topic("orders").subscribe("billing");
  const late = await begin(insertNumbers("late", 1, 1));
  const rolledBack = await begin(insertNumbers("late", 9, 9));
  await postgres.query("CREATE TABLE orders (id int); CREATE ROLE shop; CREATE ROLE relay LOGIN");
  for (const [, sql = ""] of readFileSync(GUIDE, "utf8").matchAll(/```sql\n(.*?)```/gs))
    await postgres.query(sql);
  await postgres.query(`SET ROLE shop; ${insertNumbers("late", 2, 2)}
    INSERT INTO kqueuey_outbox (queue, binary_body, key, priority, ttl_ms, trace_header)
    SELECT 'emails', '\\x00ff', 'once', 'high', 600000, 'trace' FROM generate_series(1, 2)`);
  const relay = startRelay("--database", postgres.url.replace("postgres@", "relay@"));
  await untilCount(0);
  await late.query("COMMIT");
  await rolledBack.query("ROLLBACK");
  await untilCount(0);
  expectNumbers("late", await drain("late"), 2);
  expect(await client.describeQueue("emails")).toMatchObject({ available: 2, delayed: 1 });
  const [urgent] = await drain("emails");
  expect([...(urgent?.body ?? []), urgent?.traceHeader]).toEqual([0, 255, "trace"]);
  await untilDepth("billing", 1);
  expect((await drain("billing")).map(({ attributes }) => Object.keys(attributes))).toEqual([
    ["region"],
  ]);
  relay.signal("SIGTERM");
  expect((await relay.ended()).code).toBe(0);
});

test("a unique job never replaces another, and rows with invalid options are refused", async () => {
  const { postgres, client, startRelay, untilCount, drain } = await setUp();
  await client.ensureQueue("unique");
  await postgres.query(`INSERT INTO kqueuey_outbox (queue, body, slot, attributes) VALUES
    ('unique', 'a1', 'a', NULL), ('unique', 'a2', 'a', '{"kqueuey.replace": false}'),
    ('unique', 'b1', 'b', '{"kqueuey.replace": false}'), ('unique', 'b2', 'b', '{"kqueuey.replace": false}')`);
  await postgres.query(`INSERT INTO kqueuey_outbox (queue, body, slot, attributes) VALUES
    ('unique', 'quoted', 'a', '{"kqueuey.replace": "false"}'), ('unique', 'no slot', NULL, '{"kqueuey.replace": false}'),
    ('unique', 'parent', NULL, '{"kqueuey.children": "2"}')`);
  startRelay();
  await untilCount(0, "kqueuey_outbox WHERE error IS NULL");
  await untilCount(3);
  expect(textsOf(await drain("unique"))).toEqual(["a1", "b1"]);
});

test("a refused row is marked and blocks only its FIFO group, and a huge row is never fetched", async () => {
  const { postgres, client, startRelay, untilCount, drain } = await setUp();
  await client.ensureQueue("small.fifo", { attributes: { maximumMessageBytes: 1_024 } });
  await client.ensureQueue("large");
  await postgres.query(`INSERT INTO kqueuey_outbox (queue, group_id, body) VALUES
    ('small.fifo', 'a', 'a1'), ('small.fifo', 'a', repeat('x', 2000)), ('small.fifo', 'a', 'a3'),
    ('small.fifo', NULL, 'no group'), ('small.fifo', 'b', 'b1'), ('it''s \\ "odd"', NULL, 'name'),
    ('large', 'a', ''), ('large', 'a', repeat('x', 20000000));
    INSERT INTO kqueuey_outbox (queue, group_id, body)
    SELECT 'large', 'a', repeat('x', 1000000) FROM generate_series(1, 5);
    UPDATE kqueuey_outbox SET created_at = now() - interval '1000 s' WHERE body = 'a3'`);
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const relay = startRelay("--metrics-listen", address);
  await untilCount(1, "kqueuey_outbox WHERE error IS NULL");
  expect(textsOf(await drain("small.fifo")).sort()).toEqual(["a1", "b1"]);
  expect(await drain("large")).toHaveLength(5);
  const metrics = async () => (await fetch(`http://${address}/metrics`)).text();
  await expect.poll(metrics).toMatch(/^kqueuey_outbox_oldest_row_age_seconds 1\d{3}\b/m);
  await expect.poll(metrics).toContain("kqueuey_outbox_failed_rows 5\n");
  await expect.poll(() => relay.stdout).toContain("MESSAGE_TOO_LARGE: the row has 20000000 bytes");
  const { stdout } = await run(["outbox", "status", "--database", postgres.url]);
  expect(stdout).toMatch(/queue small\.fifo +1 +2 +1,\d+s +INVALID_ARGUMENT/);
  await postgres.query(
    "UPDATE kqueuey_outbox SET body = 'a2', error = NULL WHERE octet_length(body) = 2000",
  );
  await untilCount(4);
  expect(textsOf(await drain("small.fifo"))).toEqual(["a2", "a3"]);
});

test("rows wait for a full or missing queue, even for days, and hold up no other queue", async () => {
  const { postgres, client, startRelay, untilCount, untilDepth, drain } = await setUp();
  await client.ensureQueue("full.fifo", { attributes: { maxMessages: 20 } });
  await client.ensureQueue("other");
  await postgres.query(insertNumbers("full.fifo", 1, 35) + insertNumbers("missing", 1, 1_500));
  const first = startRelay();
  await untilCount(2, "kqueuey_outbox_batches WHERE error IS NOT NULL");
  await postgres.query(insertNumbers("other", 1, 5));
  await untilDepth("other", 5);
  first.signal("SIGTERM");
  await first.ended();
  await postgres.query("UPDATE kqueuey_outbox_batches SET created_at = now() - interval '3 days'");
  const early = await drain("full.fifo");
  await client.ensureQueue("missing");
  startRelay();
  await untilCount(0);
  expectNumbers("full.fifo", [...early, ...(await drain("full.fifo"))], 35);
  expectNumbers("missing", await drain("missing"), 1_500);
});

test.for([
  { encoding: "SQL_ASCII", good: "caf\\xc3\\xa9", bad: "\\xe9" },
  { encoding: "WIN1252", good: "caf\\xe9", bad: "\\x81" },
])(
  "in $encoding, a row that is not UTF-8 in any column is marked and blocks only its FIFO group",
  async ({ encoding, good, bad }) => {
    const { postgres, client, startRelay, drain } = await setUp();
    const name = encoding.toLowerCase();
    const queue = `${name}.fifo`;
    await client.ensureQueue(queue);
    await postgres.query(`CREATE DATABASE ${name} TEMPLATE template0 ENCODING '${encoding}'`);
    const url = postgres.url.replace(/postgres$/, name);
    const database = await new Client(url).connect();
    onTestFinished(() => database.end());
    const inserts = ["key", "slot", "trace_header", "attributes"].map(
      (column) => `INSERT INTO kqueuey_outbox (queue, group_id, body, ${column})
      VALUES ('${queue}', '${column}', 'x', E'{"a": "${bad}"}');`,
    );
    await database.query(`${schema} ${inserts.join("")}
    INSERT INTO kqueuey_outbox (queue, group_id, body) VALUES
      (E'a${bad}', 'a', 'x'), ('${queue}', E'${bad}', 'x'), ('${queue}', 'a', 'before'),
      ('${queue}', 'a', E'${bad}'), ('${queue}', 'a', 'behind'), ('${queue}', 'b', E'${good}')`);
    startRelay("--database", url);
    const states =
      "SELECT split_part(error, ':', 1) AS code, count(*)::int FROM kqueuey_outbox GROUP BY 1 ORDER BY 1";
    await expect
      .poll(async () => (await database.query(states)).rows)
      .toEqual([
        { code: "INVALID_MESSAGE", count: 6 },
        { code: "INVALID_QUEUE_NAME", count: 1 },
        { code: null, count: 1 },
      ]);
    expect(textsOf(await drain(queue)).sort()).toEqual(["before", "café"]);
    expect((await run(["outbox", "status", "--database", url])).stdout).toContain("UTF-8");
  },
);

test("a read-only server and a missing standby show as stalls, and the relay resumes after each", async () => {
  const { postgres, client, startRelay, untilCount, drain } = await setUp();
  await client.ensureQueue("stalled");
  const configure = async (change: string) => {
    await postgres.query(`ALTER SYSTEM ${change}`);
    await postgres.query("SELECT pg_reload_conf()");
  };
  onTestFinished(() => configure("RESET ALL"));
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const relay = startRelay("--metrics-listen", address);
  const health = async () => {
    const { status } = await fetch(`http://${address}/readyz`, { method: "HEAD" });
    const page = await (await fetch(`http://${address}/metrics`)).text();
    return [
      status,
      ...(page.match(/(?<=^kqueuey_outbox_)(stalled|database_up) \d/gm) ?? []),
    ].join();
  };
  await expect.poll(health).toBe("200,stalled 0,database_up 1");

  await configure("SET default_transaction_read_only = on");
  await expect.poll(health).toBe("503,stalled 1,database_up 0");
  await expect.poll(() => relay.stdout).toMatch(/outbox\.stalled.*read-only/);
  await configure("SET synchronous_standby_names = 'absent'");
  await configure("RESET default_transaction_read_only");
  await expect.poll(() => relay.stdout).toContain("outbox.resumed");

  // The checkpointer is the process that applies the list of standbys, and it does so before its next checkpoint.
  await postgres.query("CHECKPOINT");
  await postgres.query(`SET synchronous_commit = local; ${insertNumbers("stalled", 1, 5)}`);
  await expect.poll(() => relay.stdout).toMatch(/outbox\.stalled.*synchronous standby/);
  await expect.poll(health).toBe("503,stalled 1,database_up 1");
  await configure("RESET ALL");
  await untilCount(0);
  await expect.poll(health).toBe("200,stalled 0,database_up 1");
  expectNumbers("stalled", await drain("stalled"), 5);
});

test("applying the schema again restores a missing index, and otherwise locks nothing", async () => {
  const { postgres, begin } = await setUp();
  await postgres.query(`DROP INDEX kqueuey_outbox_failed; ${schema}`);
  expect(
    await postgres.query("SELECT FROM pg_indexes WHERE tablename = 'kqueuey_outbox'"),
  ).toHaveLength(3);
  await begin("LOCK kqueuey_outbox, kqueuey_outbox_batches");
  await postgres.query(`SET lock_timeout = '5s'; ${schema}`);
});

test("under row security, the relay exits and names BYPASSRLS", async () => {
  const { postgres, startRelay } = await setUp();
  await postgres.query(`CREATE ROLE tenant LOGIN; CREATE SCHEMA AUTHORIZATION tenant; SET ROLE tenant;
    ${schema} ALTER TABLE tenant.kqueuey_outbox ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`);
  const relay = startRelay("--database", postgres.url.replace("postgres@", "tenant@"));
  expect((await relay.ended()).code).not.toBe(0);
  expect(relay.output).toContain("BYPASSRLS");
});

test("stored but undeleted rows are not duplicated when the relay, the database and the leader crash", async () => {
  const { postgres, cluster, client, startRelay, untilCount, untilDepth, drain, begin } =
    await setUp();
  const names = ["one", "one.fifo", "split", "split.fifo", "topic", "topic.fifo"];
  for (const name of [...names, "expired"]) {
    const partitions = name.startsWith("split") ? 3 : 1;
    await client.ensureQueue(name, {
      attributes: { partitions, ...(name.endsWith(".fifo") && { fifo: FIFO }) },
    });
    if (name.startsWith("topic")) await client.topic(name).subscribe(name);
    await postgres.query(insertNumbers(name, 1, 50));
  }
  // These locks stop the relay between sending the rows and deleting them.
  await begin("SELECT FROM kqueuey_outbox FOR UPDATE");
  const first = startRelay();
  for (const name of [...names, "expired"]) await untilDepth(name, 50);
  await first.kill();
  await postgres.crash();
  await postgres.start();
  await postgres.query(`UPDATE kqueuey_outbox_batches SET created_at = now() - interval '23 hours'
    WHERE target = 'queue expired'`);
  await untilCount(350);
  const relays = [startRelay(), startRelay()];
  for (let round = 1; round < 8; round++) {
    await postgres.query(
      names.map((name) => insertNumbers(name, 50 * round + 1, 50 * round + 50)).join(""),
    );
    if (round === 1) await cluster.kill(await cluster.leader({ queue: "one.fifo" }));
    if (round === 6) {
      await until(() => relays.every(({ stdout }) => stdout !== ""), { what: "both relays" });
      await postgres.crash();
      await postgres.start();
    }
    await untilDepth("one.fifo", 50 * round);
  }
  await untilCount(50);
  await untilCount(50, "kqueuey_outbox WHERE queue = 'expired' AND error LIKE 'OUTCOME_UNKNOWN%'");
  for (const name of names) {
    await untilDepth(name, 400);
    expectNumbers(name, await drain(name), 400);
  }
  expectNumbers("expired", await drain("expired"), 50);
  expect(relays.map(({ running }) => running)).toEqual([true, true]);
});

test("a relay that freezes before its send is replaced, and stores nothing when it resumes", async () => {
  const { postgres, cluster, client, startRelay, untilCount, drain } = await setUp();
  await client.ensureQueue("frozen.fifo");
  await postgres.query(insertNumbers("frozen.fifo", 1, 50));
  for (const { id } of cluster.nodes) cluster.pause(id);
  const frozen = startRelay();
  await untilCount(1, "kqueuey_outbox_batches WHERE lease IS NOT NULL");
  frozen.signal("SIGSTOP");
  for (const { id } of cluster.nodes) cluster.resume(id);
  await postgres.query(insertNumbers("frozen.fifo", 51, 100));
  startRelay();
  await untilCount(0);
  frozen.signal("SIGCONT");
  await until(() => frozen.stdout.includes("outbox.lease_lost"), { what: "the lost lease" });
  expectNumbers("frozen.fifo", await drain("frozen.fifo"), 100);
});

test("the relay exits with advice if its table is missing", async () => {
  const relay = (await setUp()).startRelay("--table", "public.absent");
  expect((await relay.ended()).code).not.toBe(0);
  expect(relay.output).toContain("kqueuey outbox schema");
});

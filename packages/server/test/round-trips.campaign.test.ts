/**
 * Counts the round trips between nodes that a call takes, in simulated time. The disks and the client's own connection
 * take no time. "Round trips" in docs/internals/groups/courier.md explains each count.
 */
import { must } from "@kqueuey/base";
import { beforeAll, expect, test } from "vitest";
import { guardBroker } from "../src/auth/guarded-broker.ts";
import { NodeAccess } from "../src/auth/node-access.ts";
import { loadAuthenticator } from "../src/auth/sigv4/load-authenticator.ts";
import type { Broker, NewMessage } from "../src/broker/broker.ts";
import { loadConfig } from "../src/config/load.ts";
import { nodeHost } from "../src/host/node-host.ts";
import { Conditions } from "../src/observe/conditions.ts";
import { createLogger } from "../src/observe/log.ts";
import type { MemoryNode } from "../src/testing/memory-node.ts";
import { accessDefaults } from "./default-deps.ts";
import { context, FIFO, message, numbered } from "./partition-bench.ts";
import { TopicBench } from "./topic-bench.ts";

const ROUND_TRIP_MS = 20;
const RIGHTS = ["send:*", "receive:*", "publish:*"];

type Call = (broker: Broker) => Promise<unknown>;

const bench = new TopicBench();
const { cluster } = bench;
/** The leader of the addressed group, another node, and the same two with authentication. */
const brokers: Broker[] = [];
/** The names of the queues and topics, by their roles. Calls address the group "home", and "away" is another group. */
const names = new Map<string, string>();
let keys = 0;

beforeAll(async () => {
  // The leader of group 0 leads neither group, which is the worst case.
  const groups = [1, 2, 3].filter((group) => cluster.leaderOf(group) !== cluster.leader);
  const [home = 0, away = 0] = groups;
  for (const role of ["jobs", "home", "#home-to-home", "#home-to-away", "#home-to-away.fifo"])
    await createIn(home, role);
  for (const role of ["away", "away.fifo", "#away-to-home"]) await createIn(away, role);
  for (const [role, topic] of names) {
    const queue = role.split("-to-")[1];
    if (queue !== undefined) await bench.subscribe(topic, nameOf(queue));
  }
  const nodes = groups.map((group) => cluster.leaderOf(group));
  await bench.finish(accessOf(cluster.leader).keys.create("tester", RIGHTS, "test"));
  cluster.peerNetwork = (deliver, from) =>
    cluster.time.after(ROUND_TRIP_MS / 2, () => {
      if (cluster.nodes[from - 1]?.isUp === true) deliver();
    });
  cluster.advance(1_000);
  brokers.push(...nodes.map(({ broker }) => broker));
  brokers.push(...nodes.map((node) => guardBroker(node.broker, accessOf(node).access)));
});

test.each([
  ["a send", 1, send],
  ["a publish for the same group", 2, publish("#home-to-home")],
  ["a publish for another group", 3, publish("#home-to-away")],
  ["a keyed publish for another group", 3, publish("#home-to-away", keyed)],
  ["a FIFO publish for another group", 3, publish("#home-to-away.fifo", ordered)],
  ["a follow-up to the same queue", 1, followUp("jobs")],
  ["a follow-up to the same group", 1, followUp("home")],
  ["a follow-up to another group", 3, followUp("away")],
  ["a FIFO follow-up to another group", 3, followUp("away.fifo", ordered)],
  ["a keyed follow-up to another group", 4, followUp("away", keyed)],
  ["a follow-up to a topic, all in one group", 4, followUp("#home-to-home")],
  ["a follow-up to a topic, across groups twice", 5, followUp("#away-to-home")],
  ["a keyed follow-up to a topic, across groups twice", 6, followUp("#away-to-home", keyed)],
])("%s takes %i round trips at the leader, and one more elsewhere", async (_, count, prepare) => {
  const calls = await Promise.all(brokers.map(prepare));
  // An earlier follow-up gives each node its read lease on the catalogue.
  for (const broker of brokers) await bench.finish((await followUp("home")())(broker));
  const counts: number[] = [];
  // Each call starts directly after the previous one, whose shipment is still being settled.
  for (const [at, call] of calls.entries()) {
    const startMs = cluster.time.nowMs;
    await bench.finish(call(must(brokers[at], "a broker")));
    counts.push((cluster.time.nowMs - startMs) / ROUND_TRIP_MS);
  }
  expect(counts).toEqual([count, count + 1, count, count + 1]);
});

test("a topic counts a confirmed copy as delivered although its leader dies before settling it", async () => {
  const topic = nameOf("#home-to-away");
  const leader = cluster.leaderOf(bench.groupOf(`#${topic}`));
  await bench.run((broker) => broker.publish(context(), topic, [plain()]), leader);
  cluster.crash(leader);
  const { stats } = await bench.describeTopic(topic);
  expect(stats).toMatchObject({ backlog: { count: 0 }, delivered: stats?.published });
});

async function send(): Promise<Call> {
  return (broker) => broker.send(context(), nameOf("home"), [plain()]);
}

function publish(topic: string, make = plain): () => Promise<Call> {
  return async () => async (broker) =>
    expect(await broker.publish(context(), nameOf(topic), [make()])).toMatchObject([{ ok: true }]);
}

function followUp(target: string, make = plain): () => Promise<Call> {
  return async () => {
    const jobs = nameOf("jobs");
    await bench.send(jobs, [plain()]);
    const { receiptHandle } = must((await bench.receive(jobs, { maxMessages: 1 }))[0], "a job");
    const messages = [{ queue: nameOf(target), isTopic: target.startsWith("#"), message: make() }];
    return async (broker) => {
      const { outcome } = await broker.complete(context(), jobs, { receiptHandle, messages });
      expect(outcome).toBe("effective");
    };
  };
}

function plain(): NewMessage {
  return message("m");
}

function keyed(): NewMessage {
  return message("m", { deduplicationId: `key${keys++}` });
}

function ordered(): NewMessage {
  return { groupId: "g", ...keyed() };
}

function nameOf(role: string): string {
  return must(names.get(role), `a name for ${role}`);
}

/** Creates a queue, or a topic if the role starts with "#", in each group, and gives the role to that of `group`. */
async function createIn(group: number, role: string): Promise<void> {
  const mark = role.startsWith("#") ? "#" : "";
  for (const prefix of numbered("n", cluster.nodes.length)) {
    const name = prefix + role.slice(mark.length);
    if (mark === "") await bench.create(name, role.endsWith(".fifo") ? FIFO : {});
    else await bench.createTopic(name);
    if (bench.groupOf(mark + name) === group) names.set(role, name);
  }
}

function accessOf({ engine, settings }: MemoryNode): NodeAccess {
  const { config } = loadConfig({ flags: {}, env: {}, readFile: () => "" });
  const logger = createLogger({ level: "error", format: "json", fields: {}, write: () => 0 });
  const conditions = new Conditions(logger, () => 0);
  return new NodeAccess(
    { ...config, auth: "all" },
    {
      ...accessDefaults(),
      host: nodeHost,
      loadAuthenticator,
      engine,
      settings,
      conditions,
      logger,
    },
  );
}

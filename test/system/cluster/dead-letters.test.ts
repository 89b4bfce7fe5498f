/**
 * Tests dead letters on three secured nodes, through the client and the command line. Every call goes to a node that
 * does not lead the dead-letter queue, and the sources are partitioned.
 */
import {
  type AccessKey,
  type ClusterClient,
  createClient,
  type NewQueueAttributes,
} from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { call, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { ADMIN, SECURED } from "./secured-cluster.ts";

/** The exit code of a command that has not changed everything that it was asked to. */
const REFUSED = 5;

const sharedCluster = shareCluster(SECURED);

/** A client and the command line, with one access key at one node. */
class User {
  readonly client: ClusterClient;
  readonly url: string;
  readonly #key: AccessKey;

  constructor(url: string, accessKey: AccessKey) {
    this.url = url;
    this.#key = accessKey;
    this.client = createClient({ endpoints: [url], discover: false, accessKey });
    onTestFinished(() => this.client.close());
  }

  /** Runs a command, and returns its exit code with its output. */
  async run(line: string): Promise<{ code: number | null; output: string; stdout: string }> {
    const env = { KQUEUEY_ACCESS_KEY: `${this.#key.id}:${this.#key.secret}` };
    const program = new Program([...line.split(" "), "--endpoint", this.url], { env });
    const { code } = await program.ended();
    return { code, output: program.output, stdout: program.stdout };
  }

  /** Runs a command that must end with `code`, and returns its JSON output. */
  async json(line: string, code = 0): Promise<unknown> {
    const result = await this.run(`${line} --json`);
    expect(result.code, result.output).toBe(code);
    return JSON.parse(result.stdout);
  }

  /** Sends messages and fails each once. Their attributes and failure texts name `forged` as their source. */
  async fail(queue: string, bodies: readonly string[], forged = "nobody"): Promise<string[]> {
    const handle = this.client.queue(queue);
    const messages = bodies.map((body) => ({ body, attributes: { DeadLetterSource: forged } }));
    const { ids = [] } = await handle.sendBatch(messages, { ids: true });
    await this.failWaiting(queue, `the subscribed queue ${forged} was full`);
    return ids.map((each) => each?.messageId ?? "");
  }

  /** Fails the messages of a queue, and waits until they have all arrived in its dead-letter queue. */
  async failWaiting(queue: string, error: string): Promise<void> {
    const handle = this.client.queue(queue);
    await until(
      async () => {
        const messages = await handle.receive({ maxMessages: 100, waitMs: 0 });
        if (messages.length > 0) await handle.release(messages, { error });
        return (await this.textsIn(queue)).length === 0;
      },
      { what: `the messages of ${queue} to become dead letters` },
    );
  }

  async textsIn(queue: string): Promise<string[]> {
    const texts: string[] = [];
    for (let after: number | undefined = 0; after !== undefined;) {
      const page = await this.client.peekMessages(queue, { state: "all", limit: 100, after });
      texts.push(...page.messages.map(({ text = "" }) => text));
      after = page.nextAfter;
    }
    return texts.sort();
  }

  /** Waits for the end of the newest redrive from a store. */
  lastRedrive(store: string) {
    return until(
      async () => {
        const [task] = await this.client.listRedrives({ store });
        return task !== undefined && task.status !== "running" && task;
      },
      { what: `the redrive from ${store} to end` },
    );
  }
}

/** Creates a store and its partitioned sources, and returns the administrator at a follower of the store. */
async function setUp(
  store: string,
  sources: readonly string[],
  given: NewQueueAttributes = {},
): Promise<{ cluster: Cluster; admin: User; leader: number }> {
  const cluster = await sharedCluster();
  const { client } = new User(cluster.url(1), ADMIN);
  await client.createQueue(store);
  const deadLetter = { queue: store, maximumReceives: 1 };
  for (const source of sources)
    await client.createQueue(source, { attributes: { deadLetter, partitions: 3, ...given } });
  const leader = await cluster.leader({ queue: store });
  return { cluster, leader, admin: new User(cluster.url(cluster.otherThan(leader)), ADMIN) };
}

async function createUser({ url }: User, id: string, allow: readonly string[]): Promise<User> {
  const created = await call(url, "AdminService/CreateKey", { id, allow }, { accessKey: ADMIN });
  const user = new User(url, { id, secret: textAt(created, "secret") });
  await until(() => user.client.listQueues(), { what: `the access key ${id} to be valid` });
  return user;
}

test("a queue neither shows, deletes nor redrives the letter of another queue in their shared store", async () => {
  const { admin } = await setUp("failed", ["alpha", "beta"]);
  const { client } = admin;
  await admin.fail("alpha", ["of alpha"], "beta");
  const [id = ""] = await admin.fail("beta", ["of beta"], "alpha");
  await client.queue("failed").send({ body: "live", attributes: { DeadLetterSource: "alpha" } });

  expect(await client.explainMessage("alpha", id)).toMatchObject({ reason: "gone" });
  expect(await client.explainMessage("beta", id)).toMatchObject({ reason: "dead_letter" });
  expect(await client.queue("alpha").cancel(id)).toBe("gone");
  expect(await client.queue("alpha").redrive(id)).toBe("gone");
  for (const verb of ["delete", "redrive"])
    expect(await admin.json(`dlq ${verb} alpha ${id}`, REFUSED)).toMatchObject({
      messages: [{ outcome: "gone" }],
    });
  const shown = await admin.run(`dlq show alpha ${id}`);
  expect(shown.code).not.toBe(0);
  expect(shown.output).not.toContain("of beta");
  expect(await admin.json("dlq list alpha")).toMatchObject({
    total: 1,
    messages: [{ body: "of alpha" }],
  });
  expect(await admin.textsIn("failed")).toEqual(["live", "of alpha", "of beta"]);

  expect(await admin.json("dlq purge alpha --yes")).toMatchObject({ deleted: 1 });
  expect(await admin.textsIn("failed")).toEqual(["live", "of beta"]);
});

test("the copies that were too large for a queue are redriven as its dead letters", async () => {
  const { admin } = await setUp("bounced", ["billing"], { maximumMessageBytes: 1_024 });
  const { client } = admin;
  await client.topic("orders").subscribe("billing", { deadLetterQueue: "bounced" });
  const bodies = ["a", "b", "c"].map((letter) => letter.repeat(2_000));
  const { messageId: first } = await client.topic("orders").publish(bodies[0] ?? "");
  await client.topic("orders").publishBatch(bodies.slice(1));
  await until(async () => (await client.describeDeadLetters("billing")).count === 3, {
    what: "three copies to become dead letters",
  });
  await client.setQueueAttributes("billing", { maximumMessageBytes: 4_096 });

  const { messages } = await client.peekMessages("billing", { state: "dead" });
  expect(messages.map(({ deadLetterSource }) => deadLetterSource)).toEqual(
    new Array(3).fill("billing"),
  );
  expect(messages[0]?.publishId).toBe(first);
  expect(await client.queue("billing").redrive(messages[0]?.id ?? "")).toBe("redriven");
  await admin.json(`dlq redrive billing ${messages[1]?.id}`);
  expect(await admin.json("dlq redrive billing --yes --follow")).toMatchObject({ moved: 1 });
  const starts = (await admin.textsIn("billing")).map((text) => text[0]);
  expect(starts).toEqual(["a", "b", "c"]);
  expect(await admin.textsIn("bounced")).toEqual([]);
});

test("the letters of a deleted source are counted, stop no redrive, and need a destination", async () => {
  const { admin } = await setUp("sh", ["s1", "s2"]);
  const { client } = admin;
  await admin.fail("s1", ["1a", "1b", "1c"]);
  await client.deleteQueue("s1");
  expect(await admin.json("dlq list sh")).toMatchObject({ total: 3 });
  const { queues } = await client.listQueueStats({ search: "sh" });
  expect(queues.find(({ name }) => name === "sh")).toMatchObject({ heldDeadLetters: 3 });

  const deadLetter = { queue: "sh", maximumReceives: 1 };
  await client.createQueue("s1", { attributes: { deadLetter } });
  expect(await client.describeDeadLetters("s1")).toMatchObject({ count: 0, otherMessages: 3 });
  await client.queue("sh").send("live");
  await admin.fail("s2", ["2a"]);
  expect(await admin.json("dlq redrive sh --yes --follow", REFUSED)).toMatchObject({
    status: "completed",
    moved: 1,
    left: [{ reason: "source_deleted", count: 3 }],
  });
  expect([await admin.textsIn("s1"), await admin.textsIn("s2")]).toEqual([[], ["2a"]]);

  await client.redrive({ store: "sh" }, { destination: "s1" });
  expect(await admin.lastRedrive("sh")).toMatchObject({ status: "completed", moved: 3 });
  expect(await admin.textsIn("s1")).toEqual(["1a", "1b", "1c"]);
  expect(await admin.textsIn("sh")).toEqual(["live"]);
});

test("a purge leaves a counted letter that was redriven and has failed again", async () => {
  const { admin } = await setUp("returned", ["mail"]);
  const { client } = admin;
  const [again = ""] = await admin.fail("mail", ["again", "once"]);
  const { selection, count } = await client.describeDeadLetters("mail");
  expect(count).toBe(2);
  await admin.json(`dlq redrive mail ${again}`);
  await admin.failWaiting("mail", "another cause");
  expect(await client.purgeDeadLetters(selection ?? "")).toEqual({ deleted: 1 });
  expect(await admin.textsIn("returned")).toEqual(["again"]);
});

test("the number of attempts does not change what a name means, and an ambiguous name is refused", async () => {
  const { admin } = await setUp("parked", ["hooks"]);
  const { client } = admin;
  await admin.fail("hooks", ["held"]);
  const deadLetter = { queue: "parked", maximumReceives: 11 };
  await client.createQueue("eleven", { attributes: { deadLetter } });
  expect((await client.describeQueue("eleven")).attributes).toMatchObject({ deadLetter });

  await client.queue("parked.dead").send("own");
  await expect(client.redrive("parked")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  const { code, output } = await admin.run("dlq redrive parked --yes");
  expect(code).not.toBe(0);
  for (const form of ["--source parked", "--store parked"]) expect(output).toContain(form);
  for (const attempts of [24, 25]) {
    await client.setQueueAttributes("parked", { attempts });
    const { selection } = await client.describeDeadLetters("parked");
    expect(selection).toMatchObject({ source: "parked", store: "parked.dead" });
  }
  expect(await admin.textsIn("parked")).toEqual(["held"]);
});

test("a restricted key needs the rights on the store and the destination, and sees no other source", async () => {
  const { admin } = await setUp("vault", ["public", "private"]);
  await admin.fail("public", ["open"]);
  const [id = ""] = await admin.fail("private", ["closed"]);
  const rightsOn = (...queues: string[]): string[] =>
    queues.flatMap((queue) => [`manage:${queue}`, `receive:${queue}`]);
  const denied = { code: "ACCESS_DENIED" };

  const outsider = await createUser(admin, "outsider", rightsOn("public"));
  const { selection = "" } = await admin.client.describeDeadLetters("public");
  await expect(outsider.client.describeDeadLetters("public")).rejects.toMatchObject(denied);
  await expect(outsider.client.purgeDeadLetters(selection)).rejects.toMatchObject(denied);
  await expect(outsider.client.redrive(selection)).rejects.toMatchObject(denied);
  expect((await outsider.run("dlq purge public --yes")).code).not.toBe(0);

  const clerk = await createUser(admin, "clerk", rightsOn("public", "vault"));
  const { sources } = await clerk.client.describeDeadLetters({ store: "vault" });
  expect(sources.map(({ kind, source }) => source ?? kind).sort()).toEqual(["hidden", "public"]);
  await expect(clerk.client.describeDeadLetters("private")).rejects.toMatchObject(denied);
  const elsewhere = clerk.client.redrive("public", { destination: "private" });
  await expect(elsewhere).rejects.toMatchObject(denied);
  await clerk.json(`dlq delete public ${id}`, REFUSED);
  expect(await admin.textsIn("vault")).toEqual(["closed", "open"]);

  expect(await clerk.json("dlq redrive public --yes --follow")).toMatchObject({ moved: 1 });
  expect(await admin.textsIn("public")).toEqual(["open"]);
  expect(await admin.textsIn("vault")).toEqual(["closed"]);
});

test("a redrive whose leader is killed returns each counted letter once, and no other message", async () => {
  const { cluster, admin, leader } = await setUp("backlog", ["wide"]);
  const { client } = admin;
  const bodiesOf = (name: string): string[] =>
    Array.from({ length: 200 }, (_, at) => `${name}-${at}`).sort();
  const deadLetter = { queue: "backlog", maximumReceives: 1 };
  await client.createQueue("narrow", { attributes: { deadLetter } });
  await client.queue("backlog").send("live");
  for (const name of ["narrow", "wide"]) await admin.fail(name, bodiesOf(name));
  const { selection = "" } = await client.describeDeadLetters({ store: "backlog" });
  await admin.fail("wide", ["later"]);

  // A full source holds the task up, so the task is certainly running when its leader dies.
  await client.setQueueAttributes("narrow", { maxMessages: 150 });
  await client.redrive(selection);
  await until(async () => (await client.describeQueue("narrow")).available > 0, {
    what: "the redrive to begin",
  });
  await cluster.kill(leader);
  await cluster.leader({ queue: "backlog", except: leader });
  expect(await client.listRedrives({ store: "backlog" })).toMatchObject([{ status: "running" }]);
  await client.setQueueAttributes("narrow", { maxMessages: null });

  const task = await admin.lastRedrive("backlog");
  expect(task).toMatchObject({ status: "completed", moved: 400, toMove: 400 });
  expect(task.left).toBeUndefined();
  for (const name of ["narrow", "wide"]) expect(await admin.textsIn(name)).toEqual(bodiesOf(name));
  expect(await admin.json("dlq list backlog")).toMatchObject({ total: 1 });
  expect(await admin.textsIn("backlog")).toEqual(["later", "live"]);
});

/**
 * Runs the programs of the guides, taken from their pages, against the recommended deployment while nodes are killed.
 * They are in one file so that they share one cluster.
 */
import { symlinkSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { describe, expect, onTestFinished, type TestContext, test } from "vitest";
import { freePorts } from "../harness/ports.ts";
import { HAS_POSTGRES, Postgres } from "../harness/postgres.ts";
import { until } from "../harness/until.ts";
import type { ClientProgram } from "../sdk/client-program.ts";
import { writeGuideFiles } from "../sdk/guide-files.ts";
import { createTrustStore } from "../sdk/java-trust-store.ts";
import { startProgram } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";
import { shareDeployment } from "./deployment.ts";
import { CALLERS, queueOf, startGuideProgram, WORKERS } from "./typescript-programs.ts";

const deploy = shareDeployment();
const TOPIC_RIGHTS = "manage,send,receive,manage-topics,subscribe,publish";
/** Each probe of the cluster opens a connection, so probes are rare. */
const POLLING = { interval: 500, timeout: 120_000 };

describe("the Celery guide", () => {
  async function prepare(skip: TestContext["skip"], id: string, rights = "manage,send,receive") {
    const interpreter = join(requireTool(TOOLS.celery, skip), "bin", "python");
    const deployment = await deploy(skip);
    const { secret } = await deployment.createKey(id, rights);
    const cwd = writeGuideFiles("celery.md", {
      "any:any@127.0.0.1:9324": `${id}:${encodeURIComponent(secret)}@${new URL(deployment.url).host}`,
      '"is_secure": False': '"is_secure": True',
    });
    const env = {
      ...deployment.awsEnv,
      AWS_CA_BUNDLE: deployment.caFile,
      PYTHONPATH: [cwd, sourceFolder("guides")].join(delimiter),
    };
    const python = (args: string) =>
      startProgram([interpreter, "-m", ...args.split(" ")], { cwd, env });
    return { deployment, cwd, python };
  }
  const numbersOf = ({ output }: ClientProgram): string[] => output.match(/^number \d+$/gm) ?? [];

  test("a Celery worker runs every task when the node in use and then the leader are killed", async ({
    skip,
  }) => {
    const { deployment, python } = await prepare(skip, "celery");
    const worker = python("celery -A tasks worker --include celery_numbers --concurrency 2");
    await outputOf(python("celery_numbers send 0 1"));
    await worker.waitForLine("number 0");
    // A task whose delivery is lost with a node would otherwise wait for ten minutes.
    await deployment.asAdmin((client) =>
      client.setQueueAttributes("celery", { visibilityTimeoutMs: 10_000 }),
    );
    await deployment.killNodeInUse();
    await outputOf(python("celery_numbers send 1 2"));
    await worker.waitForLine("number 1");

    await deployment.restartKilledNodes();
    const leader = await deployment.leaderOf("celery");
    const sender = python("celery_numbers send 2 100");
    await worker.waitForLine("number 2");
    await deployment.killNode(leader);
    await outputOf(sender);
    await expect.poll(() => new Set(numbersOf(worker)).size, POLLING).toBe(100);
  });

  test("each of two Celery workers runs every broadcast task after a node in use is killed", async ({
    skip,
  }) => {
    const { deployment, python } = await prepare(skip, "broadcast", TOPIC_RIGHTS);
    const workers = [1, 2].map(() =>
      python("celery -A broadcast worker --include celery_numbers --concurrency 1"),
    );
    const subscriptions = async () =>
      (await deployment.asAdmin((client) => client.listSubscriptions())).subscriptions;
    await expect.poll(subscriptions, POLLING).toHaveLength(2);
    await deployment.killNodeInUse();
    await outputOf(python("celery_numbers broadcast 0 10"));
    const numbers = Array.from({ length: 10 }, (_, number) => `number ${number}`);
    for (const worker of workers)
      await expect.poll(() => numbersOf(worker).sort()).toEqual(numbers);
  });

  test("Celery obeys a concurrency limit, and delayed tasks do not count towards it", async ({
    skip,
  }) => {
    const { deployment, cwd, python } = await prepare(skip, "limits");
    const worker = python("celery_limits");
    const count = (pattern: RegExp): number => worker.output.match(pattern)?.length ?? 0;
    const describeQueue = () => deployment.asAdmin((client) => client.describeQueue("celery"));

    await until(() => count(/^started/gm) >= 2, { what: "two tasks to start" });
    const limited = await describeQueue();
    expect(limited.inFlight).toBe(2);
    expect(limited.available).toBeGreaterThanOrEqual(4);
    expect(count(/^started/gm)).toBe(2);

    writeFileSync(join(cwd, "release"), "");
    await worker.waitForLine("ran when due");
    await expect
      .poll(describeQueue, POLLING)
      .toMatchObject({ available: 0, inFlight: 0, delayed: 3 });
    await until(() => count(/^finished/gm) === 6, { what: "six tasks to finish" });
    expect(worker.output).not.toMatch(/ran early|started -/);
  });
});

describe("the Python guide", () => {
  async function prepare(skip: TestContext["skip"], id: string, queues?: readonly string[]) {
    const python = join(requireTool(TOOLS.pythonApp, skip), "bin", "python");
    const { deployment, key, port } = await deployQueues(skip, id, queues);
    const cwd = writeGuideFiles("python.md", {
      "port=8000": `port=${port}`,
      "port=8001": `port=${port}`,
      "http://127.0.0.1:9324": deployment.url,
      'key_id="any"': `key_id="${id}"`,
      'access_key="any"': `access_key="${key.secret}"`,
      "any:any": `${id}:${key.secret}`,
      "verify=None": `verify="${deployment.caFile}"`,
      "ca_certs=None": `ca_certs="${deployment.caFile}"`,
    });
    const start = (...command: string[]) => startProgram(command, { cwd, env: deployment.awsEnv });
    const startHandler = (): ClientProgram => {
      deployment.kqueuey(key, "work", "orders", "--post", `http://127.0.0.1:${port}/orders`);
      return start(python, "handler.py");
    };
    return { deployment, key, port, cwd, python, start, startHandler };
  }

  test("a Python program gets its job's result although the node at which it waits is killed", async ({
    skip,
  }) => {
    const boto3 = [join(requireTool(TOOLS.boto3, skip), "bin", "python"), "-W", "ignore"];
    const { deployment, start, startHandler } = await prepare(skip, "python");
    const messageId = await outputOf(start(...boto3, "send.py"));
    const reader = start(...boto3, "result.py", messageId);
    await deployment.killNodeInUse();
    await startHandler().waitForLine(`order 2, message ${messageId}`);
    // The first reader must survive the kill, but on a slow machine its wait can end before the job does.
    await outputOf(reader);
    expect(await outputOf(start(...boto3, "result.py", messageId))).toBe('done {"shipped": 2}');
    expect(await outputOf(start(...boto3, "send.py"))).toBe(messageId);
  });

  test("a Python script returns a result after its worker's node is killed", async ({ skip }) => {
    const { deployment, key, cwd, python } = await prepare(skip, "script");
    deployment.kqueuey(key, "work", "orders", "--", python, join(cwd, "ship.py"));
    await deployment.killNodeInUse();
    const sender = deployment.kqueuey(key, "send", "orders", '{"id": 1}', "--wait", "1m");
    await sender.ended();
    expect(sender.stdout.trim()).toBe('{"shipped": 1}');
  });

  test("a Python parent runs after both stages of its children, although a node is killed", async ({
    skip,
  }) => {
    const boto3 = [join(requireTool(TOOLS.boto3, skip), "bin", "python"), "-W", "ignore"];
    const queues = ["pages", "translations", "documents"];
    const { deployment, key, port, python, start } = await prepare(skip, "pipeline", queues);
    const counts = () =>
      deployment.asAdmin((client) => Promise.all(queues.map((name) => client.describeQueue(name))));
    await outputOf(start(...boto3, "document.py"));
    await deployment.killNodeInUse();
    await outputOf(start(...boto3, "document.py"));
    expect(await counts()).toMatchObject([{ available: 3 }, {}, { available: 0, delayed: 1 }]);

    const server = start(python, "pipeline.py");
    for (const name of queues)
      deployment.kqueuey(key, "work", name, "--post", `http://127.0.0.1:${port}/${name}`);
    await server.waitForLine("document report-7 has 3 pages");
    await outputOf(start(...boto3, "document.py"));
    const empty = queues.map(() => ({ available: 0, inFlight: 0, delayed: 0 }));
    await expect.poll(counts, POLLING).toMatchObject(empty);
    expect(server.output.match(/^document /gm)).toHaveLength(1);
  });

  test("the parent of a Python job waits for the document that the job finds", async ({ skip }) => {
    const boto3 = [join(requireTool(TOOLS.boto3, skip), "bin", "python"), "-W", "ignore"];
    const stages = ["pages", "translations", "documents"];
    const queues = ["uploads", ...stages];
    const { deployment, key, port, cwd, python, start } = await prepare(skip, "split", queues);
    // The key has no right on this queue, because the receipt is enough to join a parent.
    await deployment.asAdmin((client) => client.createQueue("collections"));
    const { messageId } = await deployment.asAdmin((client) =>
      client.fanOut({
        parent: { queue: "collections", body: "all", key: "all" },
        children: [{ queue: "uploads", data: { tenant: "acme", doc: "memo", text: "a\fb" } }],
      }),
    );
    const counts = () =>
      deployment.asAdmin(
        async (client) => (await client.queue("collections").result(messageId)).children,
      );
    const variables = Object.entries(deployment.awsEnv).map((pair) => pair.join("="));
    deployment.kqueuey(
      key,
      "work",
      "uploads",
      "--",
      "env",
      ...variables,
      ...boto3,
      join(cwd, "split.py"),
    );
    await expect.poll(counts, POLLING).toMatchObject({ total: 2, done: 1 });

    const server = start(python, "pipeline.py");
    for (const name of stages)
      deployment.kqueuey(key, "work", name, "--post", `http://127.0.0.1:${port}/${name}`);
    await server.waitForLine("document memo has 2 pages");
    await expect.poll(counts, POLLING).toMatchObject({ total: 2, done: 2 });
  });

  test("a job from a Python transaction is handled after the outbox relay's node is killed", async ({
    skip,
  }) => {
    if (!HAS_POSTGRES) skip("PostgreSQL is not installed");
    const { deployment, key, python, start, startHandler } = await prepare(skip, "outbox");
    const postgres = await Postgres.create();
    onTestFinished(() => postgres.stop());
    const schema = deployment.kqueuey(key, "outbox", "schema");
    await schema.ended();
    await postgres.query(schema.stdout);
    await postgres.query("CREATE TABLE orders (id integer PRIMARY KEY)");
    const placeOrder = async (id: number): Promise<void> => {
      const call = `orders.place_order(psycopg.connect("${postgres.url}"), ${id})`;
      await outputOf(start(python, "-c", `import orders, psycopg; ${call}`));
      await expect.poll(() => postgres.query("SELECT * FROM kqueuey_outbox"), POLLING).toEqual([]);
    };

    deployment.kqueuey(key, "outbox", "relay", "--database", postgres.url);
    await placeOrder(1);
    await deployment.killNodeInUse();
    await placeOrder(2);
    const handler = startHandler();
    await expect
      .poll(() => handler.output.match(/^order \d/gm)?.sort())
      .toEqual(["order 1", "order 2"]);
  });
});

test("the Go guide's programs send, receive, handle and dead-letter jobs while their nodes are killed", async ({
  skip,
}) => {
  // `npm run test:prepare` compiles these programs from the guide's text.
  const cwd = requireTool(TOOLS.goClient, skip);
  const { deployment, key, port } = await deployQueues(skip, "golang");
  const env = {
    ...deployment.awsEnv,
    KQUEUEY_ACCESS_KEY: `${key.id}:${key.secret}`,
    SSL_CERT_FILE: deployment.caFile,
  };
  const start = (name: string) =>
    startProgram([join(cwd, name), "-endpoint", deployment.url], { cwd, env });

  const receiver = start("receive");
  await deployment.killNodeInUse();
  const messageId = await outputOf(start("send"));
  expect(await outputOf(start("send"))).toBe(messageId);
  // The first receiver must survive the kill, but on a slow machine its wait can end before the send.
  const received = (await outputOf(receiver)) || (await outputOf(start("receive")));
  expect(received).toMatch(/^\{"id": 42\} has the fencing token \d+$/);

  const address = `127.0.0.1:${port}`;
  const handler = startProgram([join(cwd, "handle"), "-listen", address], { cwd, env });
  deployment.kqueuey(key, "work", "orders", "--post", `http://${address}/orders`);
  await deployment.killNodeInUse();
  await deployment.asAdmin(async (client) => {
    for (const body of ["not JSON", '{"id": 43}']) await client.queue("orders").send(body);
    await expect
      .poll(() => client.peekMessages("orders", { state: "dead" }), POLLING)
      .toMatchObject({ messages: [{ lastError: "the body is not an order" }] });
  });
  await expect.poll(() => handler.output).toContain("shipping order 43, attempt 1");
});

test("the Java guide's application sends, handles and retries jobs while its node is killed", async ({
  skip,
}) => {
  // `npm run test:prepare` compiles the application from the guide's text.
  const cwd = join(requireTool(TOOLS.javaGuide, skip), "target");
  const { deployment, key } = await deployQueues(skip, "spring");
  await deployment.asAdmin((client) =>
    client.setQueueAttributes("orders", { attempts: 2, visibilityTimeoutMs: 10_000 }),
  );
  const env = {
    ...deployment.awsEnv,
    // The application must need no region other than that of its own client.
    AWS_REGION: "",
    AWS_EC2_METADATA_DISABLED: "true",
    KQUEUEY_ACCESS_KEY: `${key.id}:${key.secret}`,
  };
  const java = [
    "java",
    ...(await createTrustStore(deployment.caFile)),
    "-cp",
    "classes:dependency/*",
  ];
  const shop = startProgram([...java, "shop.Shop", `--kqueuey.endpoint=${deployment.url}`], {
    cwd,
    env,
  });
  await shop.waitForLine("shipping order 42");

  await deployment.killNodeInUse();
  await deployment.asAdmin(async (client) => {
    for (const id of [0, 43]) await client.queue("orders").send({ data: { id } });
    await shop.waitForLine("shipping order 43");
    await expect
      .poll(() => client.describeQueue("orders"), POLLING)
      .toMatchObject({ available: 0, inFlight: 0, delayed: 0 });
    await expect
      .poll(() => client.peekMessages("orders", { state: "dead" }), POLLING)
      .toMatchObject({ messages: [{ text: '{"id":0}' }] });
  });
  expect(shop.output).toContain("IllegalArgumentException: invalid order");
});

test("the Lambda guide's worker runs a handler after the node in use is killed", async ({
  skip,
}) => {
  const python = join(requireTool(TOOLS.lambdaPython, skip), "bin", "python");
  const { deployment, key } = await deployQueues(skip, "lambda");
  const handler =
    'def handler(event, context):\n    print("got", event["Records"][0]["body"], flush=True)\n';
  writeFileSync(join(deployment.folder, "app.py"), handler);
  const runtime = ["env", "-C", deployment.folder, python, "-m", "awslambdaric", "app.handler"];
  const worker = deployment.kqueuey(key, "work", "orders", "--lambda", "--", ...runtime);
  await deployment.killNodeInUse();
  await deployment.asAdmin((client) =>
    client.queue("orders").call({ body: "order 7" }, { timeoutMs: 120_000 }),
  );
  await expect.poll(() => worker.output).toContain("got order 7");
});

test("the SQS migration guide's clients publish and receive when the node in use is killed", async ({
  skip,
}) => {
  const deployment = await deploy(skip);
  const { id, secret } = await deployment.createKey("migrated", TOPIC_RIGHTS);
  const cwd = writeGuideFiles("../migrate/sqs.md", {
    "http://127.0.0.1:9324": deployment.url,
    'accessKeyId: "any"': `accessKeyId: "${id}"`,
    'secretAccessKey: "any"': `secretAccessKey: "${secret}"`,
  });
  symlinkSync(sourceFolder("../../node_modules"), join(cwd, "node_modules"));
  const command = [
    process.execPath,
    sourceFolder("guides/subscriber.mjs"),
    join(cwd, "clients.mjs"),
  ];
  const options = { cwd, env: { ...deployment.awsEnv, NODE_EXTRA_CA_CERTS: deployment.caFile } };
  const receiver = startProgram([...command, "receive"], options);
  await receiver.waitForLine("subscribed");
  await deployment.killNodeInUse();
  await outputOf(startProgram([...command, "publish"], options));
  await receiver.waitForLine("hello");
});

test("the guides' TypeScript programs keep working while each node is killed in turn", {
  timeout: 900_000,
}, async ({ skip }) => {
  const deployment = await deploy(skip);
  const key = await deployment.createKey("typescript", TOPIC_RIGHTS);
  const startAll = (programs: typeof WORKERS) =>
    Promise.all(
      programs.map(async (program) => {
        const started = startGuideProgram(program, deployment, key);
        await expect
          .poll(() => started.output, { ...POLLING, message: program.page })
          .toContain(program.prints ?? "");
      }),
    );
  await startAll(WORKERS);
  await expect
    .poll(() => deployment.asAdmin((client) => client.listQueues()), POLLING)
    .toMatchObject({ queues: expect.arrayContaining(WORKERS.map(queueOf)) });
  for (const id of [1, 2, 3]) {
    await deployment.killNode(id);
    const job = { data: { id }, groupId: `node-${id}`, key: `node-${id}` };
    // A call resolves only when the queue's worker has completed the job.
    await deployment.asAdmin((client) =>
      Promise.all(
        WORKERS.map((each) => client.queue(queueOf(each)).call(job, { timeoutMs: 120_000 })),
      ),
    );
  }
  await startAll(CALLERS);
});

/** Prepares the deployment with an application's queues, its access key and a free port for its handler. */
async function deployQueues(
  skip: TestContext["skip"],
  keyId: string,
  queues: readonly string[] = ["orders"],
) {
  const deployment = await deploy(skip);
  const rights = queues.map((name) => `send:${name},receive:${name}`).join();
  const key = await deployment.createKey(keyId, rights);
  for (const name of queues)
    await deployment.asAdmin((client) => client.createQueue(name, { attributes: { attempts: 5 } }));
  const [port = 0] = await freePorts(1);
  return { deployment, key, port };
}

/** Waits for a program to succeed, and returns what it printed. */
async function outputOf(program: ClientProgram): Promise<string> {
  expect(await program.ended(), program.output).toBe(0);
  return program.output.trim();
}

/**
 * The application of the rehearsal, which runs on the workstation and obeys the commands of `application.ts`. Besides
 * the checked job workload, it sends numbered messages that stay queued until the end. Those must survive every
 * step, and their sender keeps running while the cluster is destroyed and restored.
 */
import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { until } from "../harness/until.ts";
import { Load } from "../load/load.ts";

const read = (name: string): Buffer => readFileSync(join(homedir(), "kqueuey-cluster", name));
const [id = "", secret = ""] = read("admin.key").toString().trim().split(":");
const ca = read("ca.crt");
const endpoints = [1, 2, 3].map((host) => `https://10.0.0.${host}:9324`);
const options = { endpoints, accessKey: { id, secret }, timeoutMs: 60_000 };

const load = new Load({ ...options, ca }, [
  { name: "work", transport: "client", rate: 20, workers: ["single"], leaseMs: 10_000 },
  { name: "ordered", transport: "client", rate: 20, features: ["fifo"] },
]);
const client = createClient({ ...options, tls: { ca } });
const backlog = client.queue("backlog");
/** The time at which each numbered message was confirmed. */
const confirmedAtMs = new Map<string, number>();
const sendErrors: string[] = [];
let isSending = true;
let sending = Promise.resolve();

const COMMANDS: Readonly<Record<string, () => Promise<unknown>>> = {
  async start() {
    await client.createQueue("backlog");
    await load.start();
    sending = sendBacklog();
  },
  async progress() {
    await Promise.all([load.waitForEach("ended", 20), waitForBacklog()]);
    return problems();
  },
  async drainJobs() {
    await load.drain();
    console.log(load.summary());
    return problems();
  },
  async drainBacklog() {
    await waitForBacklog();
    isSending = false;
    await sending;
    const missing = new Map(confirmedAtMs);
    for (;;) {
      const messages = await backlog.receive({
        maxMessages: 100,
        waitMs: 2_000,
        visibilityTimeoutMs: 600_000,
      });
      if (messages.length === 0) break;
      for (const message of messages) missing.delete(message.text);
    }
    console.log(`backlog: confirmed ${confirmedAtMs.size}, missing ${missing.size}`);
    return [...missing.values()];
  },
};

// A failed command ends the process with an unhandled rejection, which fails the test.
process.on("message", (name) => {
  const command = COMMANDS[String(name)];
  if (command === undefined) throw new Error(`unknown command ${String(name)}`);
  void command().then((result) => process.send?.({ result: result ?? [] }));
});

async function sendBacklog(): Promise<void> {
  for (let number = 1; isSending; number++) {
    const body = `message ${number}`;
    await backlog.send({ body }).then(
      () => confirmedAtMs.set(body, Date.now()),
      (error: unknown) => sendErrors.push(`${body}: ${String(error)}`),
    );
    await pause(200);
  }
}

async function waitForBacklog(): Promise<void> {
  const goal = confirmedAtMs.size + 3;
  await until(() => confirmedAtMs.size >= goal, {
    what: () => `more confirmed sends; the last error was ${sendErrors.at(-1)}`,
  });
}

function problems(): string[] {
  const failed = load.count("unconfirmed");
  return [...load.violations(), ...sendErrors, ...(failed > 0 ? [`${failed} sends failed`] : [])];
}

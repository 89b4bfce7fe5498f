/**
 * Runs Celery workers on Redis. Celery's own producer waits for one fsync per task and would compete with the workers
 * for the CPU, so the benchmark pushes batches of messages that it derives from one real task.
 */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import { pythonTool } from "../../../test/system/tools/catalogue.ts";
import { run } from "../../../test/system/tools/run.ts";
import { type RunningSystem, startServer, stopServer } from "../systems/system.ts";
import { installPython, type ProcessOptions, type Stack } from "./stack.ts";

const CELERY = pythonTool("bench-celery", "celery[redis]==5.7.0", "hiredis==3.5.0");
/** The Redis keys of Celery's waiting tasks and of its tasks in flight. */
const WAITING = "celery";
const IN_FLIGHT = "unacked";

/** Starts `count` workers. A single worker has Celery's default pool, and several workers run tasks without a pool. */
export async function startCeleryStack(
  running: RunningSystem,
  options: ProcessOptions,
  count: number,
): Promise<Stack> {
  const python = await installPython(CELERY);
  const [url = ""] = running.target.addresses;
  const env = { BENCH_BROKER: url, ...options.env };
  const sent = await run(python, ["-m", "tasks"], { env });
  if (!sent.ok) throw new Error(`Celery could not send a task:\n${sent.output}`);
  const redis = new Redis(url);
  const encode = messageEncoder((await redis.rpop(WAITING)) ?? "");
  const args = [
    ...["-m", "celery", "-A", "tasks", "worker", "--pool", count === 1 ? "prefork" : "solo"],
    ...["--without-gossip", "--without-mingle", "--without-heartbeat", "--loglevel", "warning"],
  ];
  const workers = Array.from({ length: count }, () =>
    startServer(python, args, { log: options.log, env }),
  );
  return {
    workerPids: workers.map(({ pid }) => pid ?? 0),
    send: async (texts) => {
      await redis.lpush(WAITING, ...texts.map(encode));
    },
    unacknowledged: async () => {
      const replies = (await redis.multi().llen(WAITING).hlen(IN_FLIGHT).exec()) ?? [];
      return replies.reduce((sum, [, length]) => sum + Number(length), 0);
    },
    stop: async () => {
      redis.disconnect();
      await Promise.all(workers.map((worker) => stopServer(worker, "SIGKILL")));
    },
  };
}

/** Returns a function that gives the template a new id and a new argument. */
function messageEncoder(template: string): (text: string) => string {
  const message = JSON.parse(template);
  const [, ...rest] = JSON.parse(atob(message.body));
  return (text) => {
    const id = randomUUID();
    Object.assign(message.headers, { id, root_id: id });
    Object.assign(message.properties, { correlation_id: id, delivery_tag: id });
    message.body = Buffer.from(JSON.stringify([[{ text }], ...rest])).toString("base64");
    return JSON.stringify(message);
  };
}

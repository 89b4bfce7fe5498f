/** Runs one ElasticMQ server, which implements the SQS API and keeps its messages in memory only. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../../test/system/harness/ports.ts";
import { JavaPackage, JVM_WARM_UP_SECONDS } from "./java.ts";
import type { RunningSystem, System } from "./system.ts";
import { startServer, stopServer, waitForListener } from "./system.ts";

const ELASTICMQ = new JavaPackage("elasticmq", "ElasticMQ");

/** ElasticMQ without persistence. It takes part only in the workload `sqs`. */
export const elasticmq: System = {
  name: "elasticmq",
  title: "ElasticMQ",
  variant: "1 node, in memory",
  warmUpSeconds: JVM_WARM_UP_SECONDS,
  unavailableReason: () => ELASTICMQ.unavailableReason(),
  install: () => ELASTICMQ.install(),
  version: () => ELASTICMQ.version(),
  start,
};

async function start(folder: string): Promise<RunningSystem> {
  const [port = 0] = await freePorts(1);
  const config = join(folder, "elasticmq.conf");
  writeFileSync(
    config,
    `include classpath("application.conf")\n` +
      `node-address { host = "127.0.0.1", port = ${port} }\n` +
      `rest-sqs { bind-hostname = "127.0.0.1", bind-port = ${port} }\n` +
      "rest-stats.enabled = false\n",
  );
  const args = [
    ...["-Xms1G", "-Xmx1G", "-XX:+UseParallelGC", `-Dconfig.file=${config}`],
    ...[...ELASTICMQ.classPathArgs(), "org.elasticmq.server.Main"],
  ];
  const log = join(folder, "elasticmq.log");
  const child = startServer("java", args, { log });
  const stop = (): Promise<void> => stopServer(child, "SIGKILL");
  try {
    await waitForListener("ElasticMQ", { child, port, log });
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    target: { driver: "sqs", addresses: [`http://127.0.0.1:${port}`], replicas: 1 },
    pids: [child.pid ?? 0],
    stop,
  };
}

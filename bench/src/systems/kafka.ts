/** Runs a three-node Kafka cluster in KRaft mode. Its load process uses Kafka's own Java client. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { freePorts } from "../../../test/system/harness/ports.ts";
import type { Measurements, Target } from "../load-protocol.ts";
import { JavaPackage, JVM_WARM_UP_SECONDS } from "./java.ts";
import {
  BROKER_JVM_FLAGS,
  brokerConfig,
  type KafkaNode,
  LOAD_JVM_FLAGS,
  loadArguments,
} from "./kafka-config.ts";
import type { RunningSystem, System } from "./system.ts";
import { killOnExit, startServer, stopServer, waitForListener } from "./system.ts";

const KAFKA = new JavaPackage("kafka", "Kafka");

/** A load process that runs longer than this is assumed to hang. */
const LOAD_TIMEOUT_MS = 15 * 60_000;

/** Kafka with a share group and fsync, which is the configuration that is closest to KQueuey's guarantees. */
export const kafka: System = {
  name: "kafka",
  title: "Kafka",
  variant: "3 nodes, share group, fsync",
  warmUpSeconds: JVM_WARM_UP_SECONDS,
  unavailableReason: () => KAFKA.unavailableReason(),
  install: () => KAFKA.install(),
  version: () => KAFKA.version(),
  start,
};

async function start(folder: string): Promise<RunningSystem> {
  const ports = await freePorts(6);
  const nodes = [1, 2, 3].map((id): KafkaNode => {
    const [brokerPort = 0, controllerPort = 0] = ports.slice(2 * id - 2);
    return { id, brokerPort, controllerPort, data: join(folder, `kafka-${id}`) };
  });
  const clusterId = randomBytes(16).toString("base64url");
  const servers = nodes.map((node) => {
    const config = `${node.data}.properties`;
    writeFileSync(config, brokerConfig(node, nodes));
    const args = [...BROKER_JVM_FLAGS, ...KAFKA.classPathArgs(), "Broker", clusterId, config];
    const log = `${node.data}.log`;
    return { port: node.brokerPort, log, child: startServer("java", args, { log }) };
  });
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map(({ child }) => stopServer(child, "SIGKILL")));
  };
  try {
    await Promise.all(servers.map((server) => waitForListener("Kafka", server)));
  } catch (error) {
    await stop();
    throw error;
  }
  const addresses = servers.map(({ port }) => `127.0.0.1:${port}`);
  const target: Target = { driver: "kafka", addresses, replicas: 3 };
  return {
    target,
    pids: servers.map(({ child }) => child.pid ?? 0),
    runOwnLoad: (warmUpSeconds, seconds) => runLoad(loadArguments(target, warmUpSeconds, seconds)),
    stop,
  };
}

async function runLoad(args: readonly string[]): Promise<Measurements> {
  const child = spawn("java", [...LOAD_JVM_FLAGS, ...KAFKA.classPathArgs(), "Load", ...args], {
    stdio: ["ignore", "pipe", "inherit"],
    timeout: LOAD_TIMEOUT_MS,
  });
  killOnExit(child);
  for await (const line of createInterface({ input: child.stdout })) {
    if (line.startsWith("{")) return JSON.parse(line);
    // The JVM prints its own warnings to standard output.
    console.error(line);
  }
  throw new Error("Kafka's load process exited without a result");
}

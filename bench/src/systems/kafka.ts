/** Runs a three-node Kafka cluster in KRaft mode. Its load process uses Kafka's own Java client. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { freePorts } from "../../../test/system/harness/ports.ts";
import type { Measurements, Target, Tuning } from "../load-protocol.ts";
import { JavaPackage, JVM_WARM_UP_SECONDS } from "./java.ts";
import {
  BROKER_JVM_FLAGS,
  brokerConfig,
  type KafkaMode,
  type KafkaNode,
  LOAD_JVM_FLAGS,
  loadArguments,
} from "./kafka-config.ts";
import type { RunningSystem, System } from "./system.ts";
import { killOnExit, startServer, stopServer, waitForListener } from "./system.ts";

const KAFKA = new JavaPackage("kafka", "Apache Kafka 4.4.0 (about 45 MB)");

/** The fastest tuning for a synced share group on two cores. One producer is enough, because it pipelines batches. */
const TUNING: Tuning = { batch: 5_000, senders: 1, receivers: 2 };
/** A load process that runs longer than this is assumed to hang. */
const LOAD_TIMEOUT_MS = 15 * 60_000;

/** The measured combinations of group type and sync mode. The first is the closest to KQueuey's guarantees. */
export const kafkaSystems: readonly System[] = [
  kafkaSystem("3 nodes, share group, fsync", { group: "share", fsync: true }),
  kafkaSystem("3 nodes, share group, no fsync", { group: "share", fsync: false }),
  kafkaSystem("3 nodes, consumer group, no fsync", { group: "consumer", fsync: false }),
];

function kafkaSystem(variant: string, mode: KafkaMode): System {
  return {
    name: "kafka",
    title: "Kafka",
    variant,
    fsync: mode.fsync,
    warmUpSeconds: JVM_WARM_UP_SECONDS,
    tuning: TUNING,
    unavailableReason: () => KAFKA.unavailableReason(),
    install: () => KAFKA.install(),
    start: (folder) => start(folder, mode),
  };
}

async function start(folder: string, mode: KafkaMode): Promise<RunningSystem> {
  const ports = await freePorts(6);
  const nodes = [1, 2, 3].map((id): KafkaNode => {
    const [brokerPort = 0, controllerPort = 0] = ports.slice(2 * id - 2);
    return { id, brokerPort, controllerPort, data: join(folder, `kafka-${id}`) };
  });
  const clusterId = randomBytes(16).toString("base64url");
  const servers = nodes.map((node) => {
    const config = `${node.data}.properties`;
    writeFileSync(config, brokerConfig(node, nodes, mode));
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
    runOwnLoad: (command, warmUpSeconds) =>
      runLoad(loadArguments({ target, tuning: TUNING, ...command }, warmUpSeconds, mode)),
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

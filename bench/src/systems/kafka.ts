/** Runs a three-node Kafka cluster in KRaft mode. Its load process uses Kafka's own Java client. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../../test/system/harness/ports.ts";
import { spawnLoadProcess } from "../load-process.ts";
import type { Target } from "../load-protocol.ts";
import { JavaPackage, JVM_WARM_UP_SECONDS } from "./java.ts";
import {
  BROKER_JVM_FLAGS,
  brokerConfig,
  type KafkaNode,
  LOAD_JVM_FLAGS,
  loadArguments,
} from "./kafka-config.ts";
import type { RunningSystem, System } from "./system.ts";
import { startServer, stopServer, waitForListener } from "./system.ts";

const KAFKA = new JavaPackage("kafka", "Kafka");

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
    startOwnLoadProcess: () =>
      spawnLoadProcess("java", [
        ...LOAD_JVM_FLAGS,
        ...KAFKA.classPathArgs(),
        "Load",
        ...loadArguments(target),
      ]),
    stop,
  };
}

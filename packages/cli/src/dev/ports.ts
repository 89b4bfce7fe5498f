/** Checks that the ports of a `kqueuey dev` cluster are free before any node is started. */
import { createServer } from "node:net";
import { KQueueyError } from "@kqueuey/contract";
import type { DevPlan } from "./plan.ts";
import { DEV_HOST } from "./plan.ts";

/** Throws CONFIG_INVALID for the first planned port that is in use, naming the flag that changes it. */
export async function checkPorts(plan: DevPlan): Promise<void> {
  for (const node of plan.nodes) {
    await checkPort(node.clientPort, "--client-port-base");
    await checkPort(node.peerPort, "--peer-port-base");
  }
}

/** Returns true if a node could listen on the port. */
export function isPortFree(port: number): Promise<boolean> {
  return checkPort(port, "--port").then(
    () => true,
    () => false,
  );
}

function checkPort(port: number, flag: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => {
      const problem =
        error.code === "EADDRINUSE"
          ? "is in use by another process; stop that process, or choose"
          : `cannot be used: ${error.message}; choose`;
      reject(
        new KQueueyError(
          "CONFIG_INVALID",
          `port ${port} of ${DEV_HOST} ${problem} other ports with ${flag}`,
          { details: { port } },
        ),
      );
    });
    server.listen({ host: DEV_HOST, port, exclusive: true }, () => {
      server.close(() => resolve());
    });
  });
}

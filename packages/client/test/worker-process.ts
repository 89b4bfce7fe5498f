/** A simulated process of a worker, for the tests in which a worker dies or is cut off. */
import type { Transport } from "../src/api/transport.ts";
import { noop } from "../src/async/noop.ts";
import { createClient } from "../src/client.ts";
import type { ClusterClient } from "../src/index.ts";
import type { InProcessCluster } from "../src/testing/index.ts";

interface WorkerProcess {
  readonly client: ClusterClient;
  readonly state: { isDead: boolean; isCutOff: boolean };
  readonly cutOff: () => void;
  readonly kill: () => Promise<never>;
}

/** Returns a client with timers of its own. After `kill`, it runs no timer and has no connection. */
export function startProcess({ endpoints, transport: direct }: InProcessCluster): WorkerProcess {
  const sockets: ReturnType<Transport["connect"]>[] = [];
  const state = { isDead: false, isCutOff: false };
  const transport: Transport = {
    ...direct,
    timers: {
      nowMs: () => direct.timers.nowMs(),
      schedule: (ms, run) => direct.timers.schedule(ms, () => void (state.isDead || run())),
    },
    connect: (url, events) => {
      const opened = (): void => (state.isCutOff ? socket.terminate() : events.opened());
      const socket = direct.connect(url, { ...events, opened });
      sockets.push(socket);
      return socket;
    },
  };
  const cutOff = (): void => {
    state.isCutOff = true;
    for (const socket of sockets.splice(0)) socket.terminate();
  };
  const kill = (): Promise<never> => {
    state.isDead = true;
    cutOff();
    return new Promise(noop);
  };
  return { client: createClient({ endpoints, transport }), state, cutOff, kill };
}

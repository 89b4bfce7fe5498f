/**
 * Preloaded into a node with `--import`. It redirects the node's outgoing connections to its relays. Configuring the
 * relays as the peers' addresses would not suffice, because a node adopts the address that each peer advertises.
 * The query of this module's URL maps each peer's port to the port of a relay.
 */
import { Socket } from "node:net";

const relayPorts = new URL(import.meta.url).searchParams;

Socket.prototype.connect = new Proxy(Reflect.get(Socket.prototype, "connect"), {
  apply(connect, socket, args) {
    // `net.connect` passes its arguments as one array, whereas `tls.connect` passes them separately.
    const [options] = args.flat();
    const relayPort = relayPorts.get(String(options.port));
    if (relayPort !== null) options.port = Number(relayPort);
    return Reflect.apply(connect, socket, args);
  },
});

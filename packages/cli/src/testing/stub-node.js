// Stands in for `kqueuey serve` in the tests of `dev`. It serves /readyz until SIGTERM. The log level selects a
// failure: with "error" every node exits at once, with "warn" node 2 exits after its first request, and with "debug"
// node 1 rejects its data directory.
import { createServer } from "node:http";

const flags = new Map();
for (let at = 3; at < process.argv.length; at += 2)
  flags.set(process.argv[at], process.argv[at + 1]);
const [host, port] = flags.get("--client-listen").split(":");
const level = flags.get("--log-level");
const isSecondNode = flags.get("--node-id") === "2";
process.stdout.write(`node ${flags.get("--node-id")} starts\n`);
if (level === "error") {
  process.stderr.write("the disk is on fire\n");
  process.exit(1);
}
if (level === "debug" && flags.get("--node-id") === "1") {
  process.stderr.write("kqueuey: CONFIG_INVALID: it belongs to a cluster of nodes 1, 2, but …\n");
  process.exit(2);
}
let requests = 0;
const server = createServer((_request, response) => {
  requests += 1;
  response.end("{}\n");
  if (level === "warn" && isSecondNode && requests === 1) {
    process.stderr.write("the disk is on fire\n");
    setImmediate(() => process.exit(1));
  }
});
server.listen(Number(port), host);
process.on("SIGTERM", () => process.exit(0));
process.on("disconnect", () => process.exit(0));

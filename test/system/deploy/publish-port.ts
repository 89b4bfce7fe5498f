/**
 * `publish-port.ts PORT HOSTS_FILE NAME`: forwards a loopback port to the client port of a container, as Docker's proxy
 * does. It looks the name up for each connection, because a new container has a new address.
 */
import { readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";

const CLIENT_PORT = 9324;
const [port = "", hostsFile = "", name = ""] = process.argv.slice(2);

createServer((client) => {
  const entries = readFileSync(hostsFile, "utf8").split("\n");
  const [address] =
    entries.map((line) => line.split(" ")).find((words) => words.includes(name)) ?? [];
  if (address === undefined) client.destroy();
  else pipeline(client, connect(CLIENT_PORT, address), client, () => client.destroy());
}).listen(Number(port), "127.0.0.1", () => console.log("listening"));

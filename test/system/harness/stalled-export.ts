/** A caller that does not read its large response. */
import { connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";

/** Starts an export whose response is read only until the socket's buffer is full. */
export function stalledExport(port: number, queue: string, format: string): Socket {
  // In protobuf, this sets field 1, the queue.
  const body =
    format === "json"
      ? JSON.stringify({ queue })
      : `\x0a${String.fromCharCode(queue.length)}${queue}`;
  const head = [
    "POST /kqueuey.v1.JobService/ExportMessages HTTP/1.1",
    "Host: 127.0.0.1",
    `Content-Type: application/${format}`,
    `Content-Length: ${body.length}`,
  ];
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  socket.write(`${head.join("\r\n")}\r\n\r\n${body}`);
  onTestFinished(() => void socket.destroy());
  return socket;
}

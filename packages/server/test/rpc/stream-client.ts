/** A minimal stream client for tests, which sends raw frames and returns received frames in order. */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  beginFrame,
  decodeFrame,
  decodeReceiveResponse,
  encodeReceiveRequest,
  encodeSendRequest,
  FRAME_KIND,
  type Frame,
  type HotReceivedMessage,
  type HotReceiveRequest,
  METHOD,
  type Method,
  PROTOCOL_VERSION_MIN,
  STREAM_PATH,
  StreamHelloSchema,
  WireWriter,
} from "@kqueuey/contract";
import { WebSocket } from "ws";
import type { RpcServer } from "./rpc-server.ts";

const writer = new WireWriter();

export class TestClient {
  readonly socket: WebSocket;
  readonly #frames: Frame[] = [];
  readonly closed: Promise<number>;
  #wake: () => void = () => undefined;
  #open = true;

  constructor(server: RpcServer) {
    this.socket = new WebSocket(`ws://${server.host}:${server.port}${STREAM_PATH}`);
    this.socket.on("message", (data: Buffer) => {
      this.#frames.push(decodeFrame(data));
      this.#wake();
    });
    this.socket.on("error", () => undefined);
    this.closed = new Promise((resolve) => {
      this.socket.on("close", (code: number) => {
        this.#open = false;
        this.#wake();
        resolve(code);
      });
    });
  }

  async opened(): Promise<this> {
    if (this.socket.readyState === WebSocket.CONNECTING) {
      await new Promise((resolve) => this.socket.once("open", resolve));
    }
    return this;
  }

  frame(
    header: Parameters<typeof beginFrame>[1],
    payload: (w: WireWriter) => void = () => undefined,
  ): void {
    beginFrame(writer, header);
    payload(writer);
    this.socket.send(writer.take());
  }

  request(requestId: number, method: Method, payload: (w: WireWriter) => void): void {
    this.frame({ requestId, kind: FRAME_KIND.request, method }, payload);
  }

  async next(): Promise<Frame> {
    for (;;) {
      const frame = this.#frames.shift();
      if (frame !== undefined) return frame;
      if (!this.#open) throw new Error("the connection is closed");
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  async hello(
    versions: { readonly protocolVersion: number; readonly protocolVersionMin: number } = {
      protocolVersion: PROTOCOL_VERSION_MIN,
      protocolVersionMin: 1,
    },
    clusterId?: string,
  ): Promise<Frame> {
    await this.opened();
    const message = create(StreamHelloSchema, {
      ...versions,
      client: "test/1",
      ...(clusterId === undefined ? {} : { clusterId }),
    });
    const payload = toBinary(StreamHelloSchema, message);
    this.frame({ requestId: 0, kind: FRAME_KIND.hello }, (w) => w.raw(payload));
    return this.next();
  }

  receive(requestId: number, more: Partial<HotReceiveRequest> = {}): void {
    const plain = { queue: "q", maxMessages: 10, bodiesAsData: true, packed: false, requestId: "" };
    const request = { ...plain, ...more };
    this.request(requestId, METHOD.receive, (w) => encodeReceiveRequest(w, request));
  }

  send(requestId: number, bodies: readonly (string | Uint8Array)[]): void {
    const messages = bodies.map((body) => ({ body }));
    const request = { queue: "q", messages, omitSuccesses: false, requestId: "" };
    this.request(requestId, METHOD.send, (w) => encodeSendRequest(w, request));
  }

  async received(): Promise<readonly HotReceivedMessage[]> {
    const frame = await this.next();
    if (frame.kind !== FRAME_KIND.response)
      throw new Error(`expected a response, but got a frame of kind ${frame.kind}`);
    return decodeReceiveResponse(frame.bytes, frame.payloadStart).messages;
  }
}

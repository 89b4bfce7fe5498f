/**
 * Makes an accepted socket read into memory that its consumer supplies. A stream instead allocates a buffer for every
 * read, and reads at most 64 KiB at a time.
 *
 * Node implements this for all TCP and TLS sockets, but offers it, as the `onread` option, only for those that a program
 * dials. This file sets the fields that the option sets. They are not a public interface, so it first checks that all
 * of them exist, and otherwise leaves the socket as it is.
 */
import type { Socket } from "node:net";

/** The consumer of a socket's bytes. */
export interface ReadTarget {
  /** Returns the memory for the next read, which must not be empty. */
  nextBuffer(): Uint8Array;
  /** Called when the socket has read `count` bytes to the start of that memory. */
  onRead(count: number): void;
}

/** Passes all further bytes to `target`. Returns false if that is not possible, and the socket keeps emitting `data`. */
export function readDirectly(socket: Socket, target: ReadTarget): boolean {
  // Direct reads would overtake the bytes that the stream has buffered.
  if (socket.destroyed || socket.readableLength > 0) return false;
  const handle: unknown = Reflect.get(socket, "_handle");
  const buffer = findUnsetField(socket, "kBuffer");
  const callback = findUnsetField(socket, "kBufferCb");
  const generator = findUnsetField(socket, "kBufferGen");
  if (buffer === undefined || callback === undefined || generator === undefined) return false;
  if (!acceptsUserBuffer(handle)) return false;
  const first = target.nextBuffer();
  Reflect.set(socket, buffer, first);
  Reflect.set(socket, generator, () => target.nextBuffer());
  Reflect.set(socket, callback, (count: number) => {
    target.onRead(count);
  });
  handle.useUserBuffer(first);
  return true;
}

function findUnsetField(socket: Socket, name: string): symbol | undefined {
  return Object.getOwnPropertySymbols(socket).find(
    (field) => field.description === name && Reflect.get(socket, field) === null,
  );
}

function acceptsUserBuffer(handle: unknown): handle is { useUserBuffer(buffer: Uint8Array): void } {
  return (
    typeof handle === "object" &&
    handle !== null &&
    "useUserBuffer" in handle &&
    typeof handle.useUserBuffer === "function"
  );
}

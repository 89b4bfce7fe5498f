/** One encoded sample of each command that only clusters with data groups use. */
import { ByteWriter } from "@kqueuey/base";
import { encodeSetLayout } from "../src/commands/command-encoders.ts";

/** Returns the bytes that `write` produces. */
export function encoded(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  write(writer);
  return writer.take();
}

/** Encodes a `setLayout` whose layout consists of the given bytes. */
export function setLayout(version: number, ...bytes: readonly number[]): Uint8Array {
  return encoded((writer) => encodeSetLayout(writer, { version, bytes: Uint8Array.from(bytes) }));
}

/** The samples. */
export const GROUP_COMMANDS: readonly Uint8Array[] = [setLayout(1, 7, 8, 9)];

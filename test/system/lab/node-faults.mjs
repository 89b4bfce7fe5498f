/**
 * Preloaded into a node with `--import`. `SYSTEM_TEST_MEMORY_MIB` sets the memory limit that the node sees, without
 * enforcing it. `SYSTEM_TEST_FAULTY_SLOT` names a slot that makes the state machine throw, as a bug would.
 * `SYSTEM_TEST_FULL_FOLDER` names a folder in which no file can be created, as on a full disk.
 * `SYSTEM_TEST_WRITE_DELAY_MS` delays the end of every write and fsync, as a slow disk would.
 */
import fs from "node:fs";

const {
  SYSTEM_TEST_MEMORY_MIB: memoryMib,
  SYSTEM_TEST_FAULTY_SLOT: faultySlot,
  SYSTEM_TEST_FULL_FOLDER: fullFolder,
  SYSTEM_TEST_WRITE_DELAY_MS: writeDelayMs,
} = process.env;

if (memoryMib !== undefined) process.constrainedMemory = () => Number(memoryMib) * 2 ** 20;

if (faultySlot !== undefined) {
  Error.stackTraceLimit = 50;
  const apply = (set, map, args) => {
    const error = args[0] === faultySlot ? new RangeError("planted") : undefined;
    if (error?.stack.includes("applyEntry")) throw error;
    return Reflect.apply(set, map, args);
  };
  Reflect.set(Map.prototype, "set", new Proxy(Reflect.get(Map.prototype, "set"), { apply }));
}

if (fullFolder !== undefined) {
  const apply = (open, self, args) => {
    const [path, flags] = args;
    if (!String(path).startsWith(fullFolder) || (flags & fs.constants.O_CREAT) === 0)
      return Reflect.apply(open, self, args);
    return setImmediate(args.at(-1), Object.assign(new Error("planted"), { code: "ENOSPC" }));
  };
  fs.open = new Proxy(fs.open, { apply });
}

if (writeDelayMs !== undefined) {
  const delayed =
    (done) =>
    (...results) =>
      setTimeout(done, Number(writeDelayMs), ...results);
  const apply = (write, self, args) =>
    Reflect.apply(write, self, args.with(-1, delayed(args.at(-1))));
  fs.writev = new Proxy(fs.writev, { apply });
  fs.fdatasync = new Proxy(fs.fdatasync, { apply });
}

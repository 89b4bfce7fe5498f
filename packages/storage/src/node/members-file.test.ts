/** Tests the `members` file: its format, its validation when a directory is opened, and `MembersFileWriter`. */
import { crc32 } from "node:zlib";
import { ByteWriter, type NodeId, nodeId, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { StoreFailure } from "../io/store-result.ts";
import { type DiskRequest, MemoryDisk } from "../testing/memory-disk.ts";
import {
  decodeMembers,
  encodeMembers,
  type KnownMembers,
  type MemberAddress,
  newDiskId,
  readMembers,
  sameIds,
  writeMembers,
} from "./members-file.ts";
import { MembersFileWriter } from "./members-file-writer.ts";
import { type ExpectedIdentity, type IdentityResult, openIdentity } from "./node-meta.ts";

const CLUSTER = new Uint8Array(16).fill(1);
const THREE = [1, 2, 3].map((id) => address(id));
const BOOTSTRAPPED: KnownMembers = {
  clusterId: CLUSTER,
  nodeId: nodeId(2),
  diskId: new Uint8Array(16).fill(9),
  members: THREE,
  index: 0,
  initialMembers: ids(THREE),
};
const CHANGED: KnownMembers = {
  ...BOOTSTRAPPED,
  members: [...THREE.slice(1), address(700)],
  index: 2 ** 40,
};

function address(id: number, host = "host"): MemberAddress {
  return { id: nodeId(id), address: `${host}-${id}:9325` };
}

function ids(members: readonly MemberAddress[]): NodeId[] {
  return members.map(({ id }) => id);
}

/** Fields of a members file that a test can override. */
interface Fields {
  readonly magic: number;
  readonly version: number;
  readonly owner: number;
  readonly member: number;
  readonly founder: number;
  readonly more: readonly number[];
}

describe("the members file format", () => {
  test.each([BOOTSTRAPPED, CHANGED])(
    "the members file round-trips, and any flipped bit or truncation is detected",
    (known) => {
      const bytes = encodeMembers(known, crc32);
      expect(decodeMembers(bytes, crc32)).toEqual(known);
      for (let bit = 0; bit < bytes.length * 8; bit++) {
        const flipped = bytes.slice();
        flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
        expect(decodeMembers(flipped, crc32)).toBeUndefined();
      }
      for (let end = 0; end < bytes.length; end++)
        expect(decodeMembers(bytes.subarray(0, end), crc32)).toBeUndefined();
    },
  );

  /** Encodes a file independently of the product code, optionally with fields of a newer version. */
  function written(fields: Partial<Fields>): Uint8Array {
    const writer = new ByteWriter();
    writer.u32(fields.magic ?? 0x424d_514b);
    writer.u16(fields.version ?? 1);
    writer.raw(CLUSTER);
    writer.u16(fields.owner ?? 2);
    writer.raw(BOOTSTRAPPED.diskId);
    writer.u53(5);
    writer.varint(1);
    const record = new ByteWriter();
    record.u16(fields.member ?? 3);
    record.u8(1);
    record.text("host-3:9325");
    record.raw(Uint8Array.from(fields.more ?? []));
    writer.blob(record.view());
    writer.varint(1);
    writer.u16(fields.founder ?? 1);
    writer.raw(Uint8Array.from(fields.more ?? []));
    writer.u32(crc32(writer.view()));
    return writer.take();
  }

  test("unknown trailing fields are skipped, and a newer version is reported", () => {
    const known = { ...BOOTSTRAPPED, members: [address(3)], index: 5, initialMembers: [1] };
    expect(decodeMembers(written({}), crc32)).toEqual(known);
    expect(encodeMembers({ ...known, initialMembers: ids([address(1)]) }, crc32)).toEqual(
      written({}),
    );
    expect(decodeMembers(written({ more: [1, 2, 3] }), crc32)).toEqual(known);
    expect(decodeMembers(written({ version: 2 }), crc32)).toEqual({
      what: "the list of members",
      found: 2,
      supported: 1,
    });
  });

  test("a members file with a wrong magic or a node id of 0 is rejected", () => {
    const wrong: readonly Partial<Fields>[] = [
      { magic: 7 },
      { owner: 0 },
      { member: 0 },
      { founder: 0 },
    ];
    for (const fields of wrong) expect(decodeMembers(written(fields), crc32)).toBeUndefined();
  });

  test("the initial members are stored only after the membership has changed", () => {
    const bytesOf = (known: KnownMembers): number => encodeMembers(known, crc32).length;
    expect(bytesOf(BOOTSTRAPPED)).toBe(bytesOf({ ...BOOTSTRAPPED, initialMembers: [] }));
    expect(bytesOf(CHANGED)).toBe(bytesOf({ ...CHANGED, initialMembers: [] }) + 6);
  });

  test("sameIds compares node ids and ignores order and addresses", () => {
    const [one, two, three] = [address(1), address(2), address(3)];
    expect(sameIds([one, two], [two, address(1, "moved")])).toBe(true);
    expect(sameIds([one, two], [one])).toBe(false);
    expect(sameIds([one], [one, two])).toBe(false);
    expect(sameIds([one, two], [one, three])).toBe(false);
  });
});

/** Opens the directory's identity and returns the result. */
function open(
  disk: MemoryDisk,
  expected: Partial<ExpectedIdentity> = {},
  seed = 1,
): IdentityResult {
  const results: IdentityResult[] = [];
  const ports = { disk, crc32, random: new Prng(seed) };
  const wanted = { clusterId: CLUSTER, nodeId: nodeId(2), members: THREE, ...expected };
  openIdentity(ports, wanted, (result) => results.push(result));
  disk.run();
  const [response] = results;
  if (response === undefined || results.length > 1) throw new Error("expected exactly one result");
  return response;
}

function failing(
  at: DiskRequest,
  where: string,
  code: "io" | "no-space" = "io",
): MemoryDisk["fault"] {
  return (request, path) =>
    request === at && path === where ? { code, message: "no" } : undefined;
}

describe("openIdentity", () => {
  test("a directory keeps its random disk id across opens, and another directory gets a different id", () => {
    const disk = new MemoryDisk();
    const first = open(disk);
    const again = open(disk, {}, 2);
    const other = open(new MemoryDisk(), {}, 2);
    const diskIds = [first, again, other].map((each) => each.ok && each.value.members?.diskId);
    expect(diskIds[0]).toHaveLength(16);
    expect(new Set(diskIds[0] || []).size).toBeGreaterThan(8);
    expect(diskIds[1]).toEqual(diskIds[0]);
    expect(diskIds[2]).not.toEqual(diskIds[0]);
    expect(newDiskId(new Prng(3))).not.toEqual(newDiskId(new Prng(4)));
  });

  test("the members file is written at the first open, or at the next if the disk was full", () => {
    const disk = new MemoryDisk();
    disk.fault = failing("write", "members.tmp", "no-space");
    expect(open(disk)).toMatchObject({ value: { isWritten: false, members: { members: THREE } } });
    disk.fault = undefined;
    expect(open(disk)).toMatchObject({ value: { isWritten: true } });
    disk.fault = failing("write", "members.tmp");
    expect(open(disk)).toMatchObject({ value: { isWritten: true } });
    expect(open(disk, { members: undefined })).toMatchObject({
      value: { isWritten: false, members: undefined },
    });
  });

  test("opening fails if the identity files cannot be read or written", () => {
    const disk = new MemoryDisk();
    open(disk);
    const faults = [
      failing("open", "node.meta"),
      failing("open", "members"),
      failing("write", "node.meta.tmp"),
      failing("write", "node.meta.tmp", "no-space"),
    ];
    for (const fault of faults) {
      disk.fault = fault;
      expect(open(disk)).toMatchObject({ ok: false, rejection: { kind: "disk" } });
    }
    const empty = new MemoryDisk();
    for (const fault of [failing("list", ""), failing("write", "members.tmp")]) {
      empty.fault = fault;
      expect(open(empty)).toMatchObject({ ok: false, rejection: { kind: "disk" } });
    }
  });

  test("a corrupt members file is rewritten, but a members file of a newer version makes the open fail", () => {
    const disk = new MemoryDisk();
    open(disk);
    disk.contents("members").fill(7, 10, 20);
    expect(open(disk)).toMatchObject({ value: { isWritten: true } });
    const bytes = disk.contents("members");
    bytes[4] = 2;
    new DataView(bytes.buffer, bytes.byteOffset).setUint32(
      bytes.length - 4,
      crc32(bytes.subarray(0, -4)),
      true,
    );
    const before = disk.contents("node.meta").slice();
    expect(open(disk)).toMatchObject({
      rejection: { kind: "newer-format", found: 2, supported: 1 },
    });
    expect(disk.contents("node.meta")).toEqual(before);
  });

  test.each(["wal", "groups"])(
    "a directory with a %s folder but no node.meta is rejected",
    (folder) => {
      const disk = new MemoryDisk();
      disk.makeDirectory("lost+found", () => undefined);
      disk.run();
      expect(open(disk).ok).toBe(true);
      for (const path of ["node.meta", "members"]) disk.remove(path, () => undefined);
      disk.makeDirectory(folder, () => undefined);
      disk.run();
      expect(open(disk)).toMatchObject({ rejection: { kind: "damaged-identity" } });
    },
  );
});

describe("MembersFileWriter", () => {
  function setUp(members: KnownMembers | undefined) {
    const disk = new MemoryDisk();
    const failures: StoreFailure[] = [];
    let writes = 0;
    disk.fault = (request) => {
      if (request === "write") writes += 1;
      return undefined;
    };
    const ports = { disk, crc32 };
    const membersFile = new MembersFileWriter(ports, { members, isWritten: true }, (failure) =>
      failures.push(failure),
    );
    const onDisk = (): unknown => {
      let read: unknown;
      readMembers(ports, (response) => {
        read = response.ok && response.value;
      });
      disk.run();
      return read;
    };
    return { disk, kept: membersFile, failures, onDisk, writes: () => writes };
  }

  test("membership changes are written one at a time, and the latest one wins", () => {
    const { disk, kept: membersFile, onDisk, writes } = setUp(BOOTSTRAPPED);
    membersFile.update(THREE, 4);
    expect([disk.pending, membersFile.isWritten]).toEqual([0, true]);
    for (const id of [4, 5, 6]) membersFile.update([...THREE, address(id)], id + 10);
    expect([disk.pending, membersFile.isWritten]).toEqual([1, false]);
    disk.run();
    expect([writes(), membersFile.isWritten]).toEqual([2, true]);
    expect(onDisk()).toEqual({ ...BOOTSTRAPPED, members: [...THREE, address(6)], index: 16 });
    // Returning to the initial members after a change does not restore the bootstrap index.
    membersFile.update(THREE, 12);
    disk.run();
    expect(onDisk()).toEqual({ ...BOOTSTRAPPED, members: THREE, index: 16 });
  });

  test("a write on a full disk can be retried, and an I/O error is reported", () => {
    const { disk, kept: membersFile, failures, onDisk } = setUp(BOOTSTRAPPED);
    disk.fault = failing("write", "members.tmp", "no-space");
    membersFile.update([address(1)], 7);
    disk.run();
    expect([failures, membersFile.isWritten, membersFile.known?.index]).toEqual([[], false, 7]);
    disk.fault = undefined;
    membersFile.write();
    disk.run();
    expect(onDisk()).toMatchObject({ members: [address(1)], index: 7 });
    disk.fault = failing("write", "members.tmp");
    membersFile.update([address(2)], 8);
    disk.run();
    expect(failures).toMatchObject([{ code: "io" }]);
  });

  test("nothing is written if no members were configured", () => {
    const { disk, kept: membersFile } = setUp(undefined);
    membersFile.update(THREE, 4);
    membersFile.write();
    expect([disk.pending, membersFile.known]).toEqual([0, undefined]);
  });

  test("readMembers distinguishes a read error from a missing file", () => {
    const disk = new MemoryDisk();
    const read = (): unknown => {
      const results: unknown[] = [];
      readMembers({ disk, crc32 }, (response) => results.push(response));
      disk.run();
      return results;
    };
    expect(read()).toEqual([{ ok: true, value: undefined }]);
    writeMembers({ disk, crc32 }, CHANGED, () => undefined);
    disk.run();
    expect(read()).toEqual([{ ok: true, value: CHANGED }]);
    disk.fault = failing("read", "members");
    expect(read()).toMatchObject([{ ok: false, failure: { code: "io" } }]);
  });
});

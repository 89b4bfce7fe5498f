/** A test fixture for `BodyRepairer`, which fetches corrupt message bodies from peers. The peers are fakes. */
import { crc32 } from "node:zlib";
import { logIndex } from "@kqueuey/base";
import { expect } from "vitest";
import type { RepairPeers, RepairResponse, RepairTarget } from "../src/api/repair-peers.ts";
import type { BodyRef } from "../src/api/store-types.ts";
import { BodyRepairer, type BodyRepairerDeps } from "../src/repair/body-repair.ts";
import { createRepairSource } from "../src/repair/repair-source.ts";
import { BodyFixture, body } from "../src/testing/body-fixture.ts";
import { TOY_FRAMING } from "../src/testing/toy-machine.ts";

/** The manifest sequence number that the harness reports as the next one. */
export const SEQUENCE = 8;

/** A `BodyRepairer` over a body fixture, with fake peers and a record of its disk requests. */
export class BodyRepairHarness {
  readonly fixture: BodyFixture = new BodyFixture(crc32);
  /** Decides which data the peers have. */
  peersHave: (target: RepairTarget) => boolean = () => false;
  /** Whether the peers respond at all. */
  isReachable = true;
  /** Disk requests on body segments, in order, and the number of their open files. */
  readonly requests: string[] = [];
  open = 0;
  changes = 0;
  reserveReleases = 0;
  /** Number of scans of the live bodies. */
  scans = 0;
  readonly repairer: BodyRepairer;
  readonly #deps: BodyRepairerDeps;

  constructor(hasPeers = true, bodySegmentBytes = 1024 * 1024) {
    const { fixture } = this;
    const { disk, map, source, group, folder, log: wal, machine } = fixture;
    const shared = fixture.peers((target) => this.peersHave(target));
    const peers: RepairPeers = {
      ...shared,
      fetch: (request, done) =>
        shared.fetch(request, (bytes) => (this.isReachable ? done(bytes) : undefined)),
    };
    this.#deps = {
      ...{ disk, map, source, group, folder, wal, crc32, framing: TOY_FRAMING },
      limits: { bodySegmentBytes },
      peers: hasPeers ? peers : undefined,
      cache: undefined,
      covered: () => 0,
      // Visits the bodies in reverse and twice, as the contract allows.
      live: () => ({
        visitLiveBodies: (range, visit) => {
          this.scans += 1;
          const refs: BodyRef[] = [];
          machine.visitLiveBodies(range, (entry, offset) => refs.unshift({ entry, offset }));
          for (const { entry, offset } of [...refs, ...refs]) visit(entry, offset);
        },
      }),
      wantedOf: () => [],
      nextSequence: () => SEQUENCE,
      changed: () => {
        this.changes += 1;
      },
      failed: () => undefined,
      reserve: {
        release: (done: (freed: boolean) => void) => {
          this.reserveReleases += 1;
          done(false);
        },
      },
    };
    this.repairer = new BodyRepairer(this.#deps);
    disk.fault = (request, path) => {
      if (!path.startsWith(folder)) return undefined;
      this.requests.push(request);
      this.open += request === "open" ? 1 : request === "close" ? -1 : 0;
      return undefined;
    };
  }

  /** Creates three entries of three bodies each and corrupts the first body of the middle entry. */
  static withCorruptBody(hasPeers = true): {
    harness: BodyRepairHarness;
    refs: readonly BodyRef[];
    corrupted: BodyRef;
  } {
    const harness = new BodyRepairHarness(hasPeers);
    const { fixture } = harness;
    const refs = [0, 1_000, 2_000].map((at) => fixture.add(1, at, [body(at), body(2), body(3)]))[1];
    const [corrupted] = refs ?? [];
    if (refs === undefined || corrupted === undefined) throw new Error("bodies");
    fixture.corrupt(corrupted);
    return { harness, refs, corrupted };
  }

  /** Repairs the entries and returns how many of the calls completed. */
  repair(...indexes: readonly number[]): number {
    let completed = 0;
    for (const index of indexes)
      this.repairer.repair(logIndex(index), () => {
        completed += 1;
      });
    this.fixture.disk.run();
    return completed;
  }

  /** Returns, for each body, whether it can be served to peers intact. */
  areIntact(refs: readonly BodyRef[]): boolean[] {
    return refs.map((ref) => {
      let response: RepairResponse;
      createRepairSource(this.#deps)({ kind: "body", ...ref }, (found) => {
        response = found;
      });
      this.fixture.disk.run();
      if (response === undefined || response === "lost") return false;
      expect(response).toEqual(this.fixture.record(ref));
      return true;
    });
  }

  takeRequests(): string[] {
    return this.fixture.repairRequests
      .splice(0)
      .map(({ target }) => `${target.kind} ${target.entry}`);
  }
}

/** Fuzzes snapshot installation. The receiver installs exactly what the manifest describes, or nothing. */
import { assert, Prng } from "@kqueuey/base";
import type { CheckpointMeta, SnapshotInstaller, SnapshotSender } from "@kqueuey/storage";
import { StoreHarness } from "../../../../packages/sim/test/harness/store-harness.ts";
import { Decisions } from "../decisions.ts";
import { Mutator, replaced } from "../mutate.ts";
import { ensure, type Target } from "../target.ts";

const MUTATED_CHUNKS_MAX = 4;

/** A snapshot as the sender produced it: the manifest and its chunks. */
interface Sent {
  readonly sender: StoreHarness;
  readonly manifest: Uint8Array;
  readonly chunks: readonly Uint8Array[];
}

/** The `snapshots` fuzz target. */
export const snapshots: Target = {
  name: "snapshots",
  property:
    "A modified snapshot manifest or chunk is rejected, and the installed state equals the sender's.",
  smokeInputs: 25,
  open: () => {
    const sent = send();
    return {
      samples: [
        Uint8Array.of(0),
        Uint8Array.of(1, 0, 4, 1, 255),
        Uint8Array.of(2, 1, 3, 9, 1, 7),
        Uint8Array.of(3, 9, 9, 9, 9, 9, 9),
      ],
      run: (input) => receive(sent, input),
    };
  },
};

function send(): Sent {
  const sender = new StoreHarness(new Prng(5), { cacheBytesMax: 4_096 });
  sender.start();
  for (let round = 0; round < 12; round++) {
    sender.append(4, { bodyBytesMax: 8_000, kills: 1 });
    sender.settle();
  }
  sender.finishCheckpoint();
  const made = sender.call<SnapshotSender>((done) => sender.store.createSnapshot(done));
  assert(made.ok, "the snapshot is created");
  const snapshot = made.value;
  const chunks = Array.from({ length: snapshot.chunkCount }, (_, number) => {
    const read = sender.call<Uint8Array>((done) => snapshot.readChunk(number, done));
    assert(read.ok, "the snapshot chunk is read");
    return read.value.slice();
  });
  return { sender, manifest: snapshot.manifest.slice(), chunks };
}

function receive(sent: Sent, input: Uint8Array): void {
  const decisions = new Decisions(input);
  const receiver = new StoreHarness(new Prng(9), { cacheBytesMax: 4_096 });
  receiver.start();
  const changesManifest = decisions.below(2) === 1;
  const manifest = changesManifest ? mutated(sent.manifest, decisions) : sent.manifest;
  const same = Buffer.compare(manifest, sent.manifest) === 0;
  const begun = receiver.call<SnapshotInstaller>((done) =>
    receiver.store.beginInstall(manifest, done),
  );
  ensure(begun.ok || !same, "an intact manifest was rejected");
  ensure(!begun.ok || same, "a modified manifest was accepted");
  if (!begun.ok) return;
  const installer = begun.value;
  offerMutatedChunks({ sent, receiver, installer }, decisions);
  sent.chunks.forEach((chunk, number) => {
    ensure(accept(receiver, installer, { number, chunk }), "an intact chunk was rejected");
  });
  ensure(installer.missingCount === 0, "accepted chunks are reported as missing");
  const installed = receiver.call<CheckpointMeta>((done) => installer.install(done));
  ensure(installed.ok, "an intact snapshot was not installed");
  receiver.adoptModel(sent.sender, installed.value.index);
  receiver.restore();
  receiver.checkBodies();
}

function offerMutatedChunks(
  at: {
    readonly sent: Sent;
    readonly receiver: StoreHarness;
    readonly installer: SnapshotInstaller;
  },
  decisions: Decisions,
): void {
  const { sent, receiver, installer } = at;
  const count = decisions.below(MUTATED_CHUNKS_MAX + 1);
  // The installer ignores a chunk that it already has, so each chunk is offered only until it is accepted.
  const received = new Set<number>();
  for (let i = 0; i < count; i++) {
    const number = decisions.below(sent.chunks.length);
    const original = sent.chunks[number];
    if (original === undefined || received.has(number)) continue;
    const chunk = mutated(original, decisions);
    const same = Buffer.compare(chunk, original) === 0;
    const accepted = accept(receiver, installer, { number, chunk });
    if (accepted) received.add(number);
    ensure(
      accepted === same,
      accepted ? "a modified chunk was accepted" : "an intact chunk was rejected",
    );
  }
}

function accept(
  receiver: StoreHarness,
  installer: SnapshotInstaller,
  offered: { readonly number: number; readonly chunk: Uint8Array },
): boolean {
  const result = receiver.call<{ readonly accepted: boolean }>((done) =>
    installer.accept(offered.number, offered.chunk, done),
  );
  return result.ok && result.value.accepted;
}

/** Mutates `bytes` with a generator seeded from the input, so that the input stays small even for large data. */
function mutated(bytes: Uint8Array, decisions: Decisions): Uint8Array {
  const mutator = new Mutator(new Prng(decisions.word()), () => [bytes]);
  if (decisions.below(2) === 0) return mutator.bytes(bytes);
  const at = decisions.below(bytes.length);
  return replaced(bytes, at, Math.min(1, bytes.length - at), Uint8Array.of(decisions.byte()));
}

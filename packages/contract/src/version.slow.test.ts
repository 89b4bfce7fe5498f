/** Checks that the protocol version, its history and the generated code match the proto files. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { clone, create, fromBinary, toJson } from "@bufbuild/protobuf";
import {
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";
import { file_kqueuey_v1_admin } from "./gen/kqueuey/v1/admin_pb.ts";
import { file_kqueuey_v1_cluster } from "./gen/kqueuey/v1/cluster_pb.ts";
import { file_kqueuey_v1_error } from "./gen/kqueuey/v1/error_pb.ts";
import { file_kqueuey_v1_finding } from "./gen/kqueuey/v1/finding_pb.ts";
import { file_kqueuey_v1_inspect } from "./gen/kqueuey/v1/inspect_pb.ts";
import { file_kqueuey_v1_job_types } from "./gen/kqueuey/v1/job_types_pb.ts";
import { file_kqueuey_v1_jobs } from "./gen/kqueuey/v1/jobs_pb.ts";
import { file_kqueuey_v1_look } from "./gen/kqueuey/v1/look_pb.ts";
import { file_kqueuey_v1_queue } from "./gen/kqueuey/v1/queue_pb.ts";
import { file_kqueuey_v1_stream } from "./gen/kqueuey/v1/stream_pb.ts";
import { file_kqueuey_v1_topics } from "./gen/kqueuey/v1/topics_pb.ts";
import { PROTOCOL_HISTORY, PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from "./version.ts";

const protoFolder = new URL("../proto/kqueuey/v1/", import.meta.url);

/** Hashes the schemas without comments and whitespace, which may change freely. */
function hashSchemas(): string {
  const hash = createHash("sha256");
  for (const file of readdirSync(protoFolder).sort()) {
    const text = readFileSync(new URL(file, protoFolder), "utf8");
    hash.update(file);
    hash.update(text.replace(/\/\/.*$/gm, "").replace(/\s+/g, " "));
  }
  return hash.digest("hex").slice(0, 16);
}

test("the schema hash matches the newest entry of the protocol history", () => {
  const newest = PROTOCOL_HISTORY.at(-1);
  expect(
    newest?.schemas,
    "the schemas changed: raise PROTOCOL_VERSION and add a line to PROTOCOL_HISTORY in src/version.ts",
  ).toBe(hashSchemas());
});

test("every schema names the same Go package, without which protoc-gen-go rejects it", () => {
  for (const file of readdirSync(protoFolder)) {
    const text = readFileSync(new URL(file, protoFolder), "utf8");
    expect(text, file).toContain('option go_package = "kqueuey/v1;kqueueyv1";');
  }
});

test("the history runs from version 1 to the current version and includes the minimum supported version", () => {
  expect(PROTOCOL_HISTORY.map((entry) => entry.version)).toEqual(
    PROTOCOL_HISTORY.map((_, index) => index + 1),
  );
  expect(PROTOCOL_HISTORY.at(-1)?.version).toBe(PROTOCOL_VERSION);
  expect(PROTOCOL_VERSION_MIN).toBeGreaterThanOrEqual(1);
  expect(PROTOCOL_VERSION_MIN).toBeLessThanOrEqual(PROTOCOL_VERSION);
});

test("the generated code matches the proto files (run `npm run generate` if not)", () => {
  const root = fileURLToPath(new URL("../../../", import.meta.url));
  const buf = `${root}node_modules/.bin/buf`;
  const image = execFileSync(buf, ["build", "packages/contract/proto", "-o", "-#format=binpb"], {
    cwd: root,
    maxBuffer: 16_777_216,
  });
  const built = fromBinary(FileDescriptorSetSchema, image).file.map(describeFile);
  const generated = [
    file_kqueuey_v1_admin,
    file_kqueuey_v1_cluster,
    file_kqueuey_v1_error,
    file_kqueuey_v1_finding,
    file_kqueuey_v1_inspect,
    file_kqueuey_v1_job_types,
    file_kqueuey_v1_jobs,
    file_kqueuey_v1_look,
    file_kqueuey_v1_queue,
    file_kqueuey_v1_stream,
    file_kqueuey_v1_topics,
  ].map((file) => describeFile(file.proto));
  expect(built.toSorted()).toEqual(generated.toSorted());
});

/** Serialises a file descriptor without source locations and comments, which the generated code omits. */
function describeFile(file: FileDescriptorProto): string {
  const { sourceCodeInfo: _, ...rest } = clone(FileDescriptorProtoSchema, file);
  const bare = create(FileDescriptorProtoSchema, {
    ...rest,
    name: file.name.replace(/\.proto$/, ""),
  });
  return JSON.stringify(toJson(FileDescriptorProtoSchema, bare));
}

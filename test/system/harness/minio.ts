/** Runs a real S3-compatible store for the current test. */
import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished, type TestContext } from "vitest";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { freePorts } from "./ports.ts";
import { until } from "./until.ts";

/** Starts MinIO on loopback with the bucket `backups`. `env` holds the credentials, but not the endpoint. */
export async function startMinio(
  folder: string,
  skip: TestContext["skip"],
): Promise<{ readonly url: string; readonly env: Readonly<Record<string, string>> }> {
  const program = join(requireTool(TOOLS.minio, skip), "env", "bin", "minio");
  const [port = 0] = await freePorts(1);
  const root = join(folder, "buckets");
  // MinIO treats an existing top-level folder as a bucket.
  mkdirSync(join(root, "backups"), { recursive: true });
  const keys = { id: "test", secret: "test-secret" };
  const server = spawn(program, ["server", root, "--address", `127.0.0.1:${port}`, "--quiet"], {
    stdio: "ignore",
    env: {
      HOME: folder,
      MINIO_ROOT_USER: keys.id,
      MINIO_ROOT_PASSWORD: keys.secret,
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
      // Allows the data to be on the root disk.
      MINIO_CI_CD: "on",
    },
  });
  onTestFinished(() => void server.kill("SIGKILL"));
  const url = `http://127.0.0.1:${port}`;
  await until(async () => (await fetch(`${url}/minio/health/cluster`)).ok, { what: "MinIO" });
  const env = {
    AWS_ACCESS_KEY_ID: keys.id,
    AWS_SECRET_ACCESS_KEY: keys.secret,
    AWS_REGION: "us-east-1",
    // Keeps the AWS SDK from contacting the instance metadata service.
    AWS_EC2_METADATA_DISABLED: "true",
  };
  return { url, env };
}

/** Gives the same connection strings to `psql` and to `kqueuey outbox`, and compares the sessions that they get. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { Program } from "../harness/node-process.ts";
import { HAS_POSTGRES, Postgres, programPath } from "../harness/postgres.ts";

const ACCESS_RULES = `local all all trust
host all postgres 127.0.0.1/32 trust
hostnossl all plain 127.0.0.1/32 trust
hostssl all secure 127.0.0.1/32 scram-sha-256
hostssl all db 127.0.0.1/32 cert
`;
/** With these views, `kqueuey outbox status` prints a description of its own session as a target. */
const SESSION_VIEWS = `
  CREATE VIEW kqueuey_outbox AS SELECT now() AS created_at, '' AS error, concat_ws(' ',
    current_setting('cluster_name'), current_user,
    CASE WHEN ssl THEN 'tls' WHEN inet_server_port() IS NULL THEN 'socket' ELSE 'clear' END) AS target
  FROM pg_stat_ssl WHERE pid = pg_backend_pid();
  CREATE VIEW kqueuey_outbox_batches AS TABLE kqueuey_outbox;`;
const home = mkdtempSync(join(tmpdir(), "kqueuey-home-"));
/** The first server is writable and offers TLS. The second is read-only and does not. */
const servers: Postgres[] = [];

beforeAll(async () => {
  if (!HAS_POSTGRES) return;
  for (const name of ["db", "other"]) {
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}`;
    const outputs = ["-keyout", `${name}.key`, "-out", `${name}.crt`];
    execFileSync("openssl", [...request.split(" "), ...outputs], { cwd: home, stdio: "pipe" });
  }
  const files = {
    "server.crt": readFileSync(join(home, "db.crt"), "utf8"),
    "server.key": readFileSync(join(home, "db.key"), "utf8"),
    "pg_hba.conf": ACCESS_RULES,
    "postgresql.auto.conf": "cluster_name = new\nssl = on\nssl_ca_file = 'server.crt'\n",
  };
  servers.push(await Postgres.create({ files, hasSocket: true }));
  servers.push(
    await Postgres.create({ files: { "postgresql.auto.conf": "cluster_name = old\n" } }),
  );
  await servers[0]?.query(`${SESSION_VIEWS}
    CREATE USER plain SUPERUSER; CREATE USER db SUPERUSER; CREATE USER secure SUPERUSER PASSWORD 'p:w'`);
  await servers[1]?.query(
    `${SESSION_VIEWS} ALTER DATABASE postgres SET default_transaction_read_only = on`,
  );
  writeFileSync(join(home, ".pgpass"), "*:*:*:secure:p\\:w\n*:*:*:*:wrong\n", { mode: 0o600 });
  writeFileSync(join(home, ".pg_service.conf"), expand("[shop]\nhost=$SOCKET\nuser=plain\n"));
});
beforeEach(({ skip }) => skip(!HAS_POSTGRES, "PostgreSQL is not installed"));
afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(home, { recursive: true, force: true });
});

function expand(text: string): string {
  return text
    .replace("$NEW", `${servers[0]?.port}`)
    .replace("$OLD", `${servers[1]?.port}`)
    .replace("$SOCKET", `${servers[0]?.folder}`);
}

async function connectBoth(template: string) {
  const text = expand(template);
  const env = {
    HOME: home,
    PGHOST: "127.0.0.1",
    PGPORT: expand("$NEW"),
    PGUSER: "postgres",
    PGDATABASE: "postgres",
  };
  const query = ["-XwAtc", "SELECT target FROM kqueuey_outbox", text];
  const psql = spawnSync(programPath("psql"), query, { env, cwd: home, encoding: "utf8" });
  const kqueuey = new Program(["outbox", "status", "--database", text], { env, cwd: home });
  const { code } = await kqueuey.ended();
  return { psql, code, output: kqueuey.output };
}

test.each([
  ["", "new postgres tls"],
  ["port=$OLD", "old postgres clear"],
  ["user=plain", "new plain clear"],
  ["sslmode=allow user=secure", "new secure tls"],
  ["sslmode=require user=secure channel_binding=require", "new secure tls"],
  ["sslmode=verify-ca sslrootcert=db.crt user=db sslcert=db.crt sslkey=db.key", "new db tls"],
  ["sslmode=verify-full sslrootcert=db.crt host=db hostaddr=127.0.0.1", "new postgres tls"],
  ["service=shop sslmode=require", "new plain socket"],
  ["postgres://127.0.0.1:$OLD,127.0.0.1:$NEW?target_session_attrs=read-write", "new postgres tls"],
  ["target_session_attrs=prefer-standby sslmode=disable", "new postgres clear"],
])("psql and kqueuey get the same session for '%s'", async (text, session) => {
  const { psql, code, output } = await connectBoth(text);
  expect(psql.stdout.trim(), psql.stderr).toBe(session);
  expect({ code, output }).toEqual({ code: 0, output: expect.stringContaining(session) });
});

test.each([
  ["require", 1],
  ["verify-full sslrootcert=db.crt", 0],
])("with sslmode=%s, the relay logs an unverified certificate %i times", async (mode, count) => {
  const text = expand(`host=db hostaddr=127.0.0.1 port=$NEW user=postgres sslmode=${mode}`);
  // The table does not exist, so the relay ends after it has connected, and calls no cluster.
  const relay = new Program(["outbox", "relay", "--table", "absent", "--database", text], {
    env: { HOME: home },
    cwd: home,
  });
  await relay.ended();
  expect(relay.output).toContain("absent");
  expect(relay.output.match(/outbox\.unverified/g) ?? []).toHaveLength(count);
});

test.each([
  ["sslmode=require port=$OLD", /does not support SSL/],
  ["sslmode=require sslrootcert=other.crt", /self.signed certificate/],
  ["sslmode=verify-ca", /self.signed certificate/],
  ["sslmode=verify-full sslrootcert=db.crt", /does not match/],
  ["channel_binding=require", /does not offer channel binding/],
  ["user=secure require_auth=md5", /require_auth does not allow/],
])("psql and kqueuey both refuse to connect with '%s'", async (text, reason) => {
  const { psql, code, output } = await connectBoth(text);
  expect([psql.status, code]).not.toContain(0);
  expect(output).toMatch(reason);
});

/** The PostgreSQL tables of the outbox. Applications insert into the first, and only relays write to the second. */

/** The quoted names of the two tables, and the name from which those of the indexes are derived. */
export interface Tables {
  readonly rows: string;
  readonly batches: string;
  readonly baseName: string;
}

/** PostgreSQL truncates names to 63 bytes, so the name of the table must leave room for a suffix. */
const TABLE_NAME = /^(?:([a-z_][a-z0-9_]{0,62})\.)?([a-z_][a-z0-9_]{0,49})$/;

/** Parses `name` or `schema.name`. Returns undefined if it is invalid. */
export function tablesOf(name: string): Tables | undefined {
  const [, schema, baseName] = TABLE_NAME.exec(name) ?? [];
  if (baseName === undefined) return undefined;
  const prefix = schema === undefined ? "" : `"${schema}".`;
  return { rows: `${prefix}"${baseName}"`, batches: `${prefix}"${baseName}_batches"`, baseName };
}

/** Returns the SQL that creates the tables unless they exist. */
export function schemaOf({ rows, batches, baseName }: Tables): string {
  return `-- Insert one row for each message. \`kqueuey outbox relay\` sends and then deletes it.
CREATE TABLE IF NOT EXISTS ${rows} (
  id             bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  queue          text CHECK (length(queue) <= 256),
  topic          text CHECK (length(topic) <= 256),
  body           text,
  binary_body    bytea,
  attributes     jsonb CHECK (jsonb_typeof(attributes) = 'object'),
  group_id       text CHECK (length(group_id) <= 128),
  key            text CHECK (length(key) <= 128),
  deliver_at     timestamptz,
  priority       text CHECK (priority IN ('high', 'normal', 'low')),
  slot           text CHECK (length(slot) <= 128),
  max_delay_ms   bigint CHECK (max_delay_ms > 0),
  ttl_ms         bigint CHECK (ttl_ms > 0),
  keep_result_ms bigint CHECK (keep_result_ms > 0),
  trace_header   text CHECK (length(trace_header) <= 1024),
  created_at     timestamptz NOT NULL DEFAULT statement_timestamp(),
  -- The relay sets this for a row that it cannot send. Set it to NULL to send the row again.
  error          text,
  target         text COLLATE "C"
                 GENERATED ALWAYS AS (coalesce('queue ' || queue, 'topic ' || topic)) STORED,
  CONSTRAINT either_queue_or_topic CHECK (num_nonnulls(queue, topic) = 1),
  CONSTRAINT either_body_or_binary_body CHECK (num_nonnulls(body, binary_body) = 1)
) WITH (
  autovacuum_vacuum_scale_factor = 0.01,
  autovacuum_vacuum_threshold = 10000,
  vacuum_truncate = false
);

-- CREATE INDEX blocks inserts even if the index exists, so it runs only for a missing index.
DO $$
DECLARE
  existing name[] := ARRAY(
    SELECT relname FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid
    WHERE indrelid = '${rows}'::regclass);
BEGIN
  IF '${baseName}_waiting' <> ALL (existing) THEN
    CREATE INDEX IF NOT EXISTS "${baseName}_waiting" ON ${rows} (target, id)
      WHERE error IS NULL;
  END IF;
  IF '${baseName}_failed' <> ALL (existing) THEN
    CREATE INDEX IF NOT EXISTS "${baseName}_failed" ON ${rows} (target, group_id, id)
      WHERE error IS NOT NULL;
  END IF;
END
$$;

-- The batch in progress for each queue or topic. Changing this table can duplicate messages.
CREATE TABLE IF NOT EXISTS ${batches} (
  target        text COLLATE "C" PRIMARY KEY,
  key           uuid,
  created_at    timestamptz,
  row_ids       bigint[],
  released_ids  bigint[] NOT NULL DEFAULT '{}',
  open_attempts integer NOT NULL DEFAULT 0,
  lease         uuid,
  available_at  timestamptz NOT NULL DEFAULT '-infinity',
  error         text
);
`;
}

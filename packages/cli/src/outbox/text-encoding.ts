/**
 * Moves text between the relay and a database of any encoding. PostgreSQL fails a whole query for one value that it
 * cannot convert to or from UTF-8. A SQL_ASCII database stores any bytes, and WIN1252 has bytes without a character.
 */
import { escapeLiteral } from "pg";
import { sqlStateOf } from "./database.ts";

/** The SQLSTATEs of an invalid byte sequence and of an untranslatable character. */
const CONVERSION_STATES = ["22021", "22P05"];

/** Returns whether a query failed because of text that cannot be converted. */
export function isConversionError(error: unknown): boolean {
  return CONVERSION_STATES.includes(sqlStateOf(error));
}

/** Returns the SQL for the *escaped form* of a text, which doubles backslashes and has non-ASCII bytes in octal. */
export function escapedForm(expression: string): string {
  return `encode(convert_to(${expression}, getdatabaseencoding()), 'escape')`;
}

/** Returns the literal for the original bytes of an escaped form. An escape string constant has the same notation. */
export function literalOfEscaped(escaped: string): string {
  return `E'${escaped.replaceAll("'", "''")}'`;
}

/** Returns the SQL for a text that is only displayed. */
export function displayForm(expression: string): string {
  return `CASE getdatabaseencoding() WHEN 'UTF8' THEN ${expression} ELSE ${escapedForm(expression)} END`;
}

/** Returns a literal that every encoding can store, with Unicode escapes for all but printable ASCII. */
export function asciiLiteral(text: string): string {
  return escapeLiteral(
    text.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`),
  );
}

/**
 * Returns statements that select the `id` of each row of `query` whose `content` cannot be converted to UTF-8. Only a
 * code block can catch the error, and it passes its result on in a setting that ends with the transaction.
 */
export function selectUnconvertible(query: string): string {
  const block = `
    DECLARE candidate record; ids bigint[] := '{}';
    BEGIN
      FOR candidate IN ${query} LOOP
        BEGIN
          PERFORM convert_to(candidate.content, 'UTF8');
        EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character THEN
          ids := ids || candidate.id;
        END;
      END LOOP;
      PERFORM set_config('kqueuey.unconvertible', ids::text, true);
    END`;
  return `DO ${escapeLiteral(block)};
    SELECT unnest(current_setting('kqueuey.unconvertible')::bigint[]) AS id`;
}

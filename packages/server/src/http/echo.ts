/**
 * Truncates client input before it is quoted in an error response, so that a huge input cannot cause a huge response.
 */

const ECHO_CHARACTERS_MAX = 1_024;

/** Truncates client input for use in an error message. */
export function echo(text: string): string {
  return text.length <= ECHO_CHARACTERS_MAX ? text : `${text.slice(0, ECHO_CHARACTERS_MAX)}…`;
}

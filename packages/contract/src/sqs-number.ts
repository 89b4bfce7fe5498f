/** The values that Amazon SQS accepts in a message attribute of type Number. */

/**
 * Whether `text` is an SQS Number: at most 38 significant digits, and either 0 or of a magnitude from 1e-128 to 1e126.
 * The input can be a mebibyte long, so every pattern is unambiguous and cannot backtrack excessively.
 */
export function isSqsNumber(text: string): boolean {
  const match = /^[+-]?(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d{1,6}))?$/.exec(text);
  if (match === null) return false;
  const [, whole = "", fraction = "", exponent = "0"] = match;
  const digits = whole + fraction;
  if (digits === "") return false;
  const significant = digits.replace(/^0+/, "");
  if (significant === "") return true;
  if (/[1-9]/.test(significant.slice(38))) return false;
  // The power of ten of the first significant digit.
  const magnitude = Number(exponent) + whole.length - (digits.length - significant.length) - 1;
  const isPowerOfTen = /^10*$/.test(significant);
  return magnitude >= -128 && (magnitude < 126 || (magnitude === 126 && isPowerOfTen));
}

/**
 * Checks whether a command is installed. An interpreter whose script is missing starts normally and exits like a failed
 * job, and so does a script whose interpreter is missing, so those files are checked too.
 */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readSync,
  statSync,
} from "node:fs";
import { basename, delimiter, join } from "node:path";

const INTERPRETER = /^(python|pypy|node|ruby|php|perl|lua|java|dotnet|(ba|da|z)?sh)[\d.]*$/;
const SCRIPT = /^[^\s-]\S*\.(py|[cm]?[jt]s|rb|php|pl|lua|jar|dll|sh)$/;
/** Options that often precede a script and do not change where it is found. */
const PLAIN_OPTION = /^-([uBO]+|jar)$/;
const SHEBANG = /^#![ \t]*(\S+)(?:[ \t]+(\w[\w.-]*)\s)?/;
const SHEBANG_BYTES_MAX = 256;

/** Returns the reason why the command cannot run, or undefined if nothing is known to be missing. */
export function checkCommand(
  [program = "", ...args]: readonly string[],
  searchPath = "/usr/bin:/bin",
): string | undefined {
  const file = findExecutable(program, searchPath);
  if (file === undefined) return `the command ${program} was not found or is not executable`;
  const interpreter = interpreterOf(file);
  if (interpreter !== undefined && findExecutable(interpreter, searchPath) === undefined)
    return `the interpreter ${interpreter} of ${program} was not found`;
  const script = args.find((word) => !PLAIN_OPTION.test(word)) ?? "";
  const isScript = INTERPRETER.test(basename(program)) && SCRIPT.test(script);
  return isScript && !existsSync(script) ? `the script ${script} was not found` : undefined;
}

function findExecutable(program: string, searchPath: string): string | undefined {
  const candidates = program.includes("/")
    ? [program]
    : searchPath.split(delimiter).map((folder) => join(folder, program));
  return candidates.find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return statSync(file).isFile();
    } catch {
      return false;
    }
  });
}

function interpreterOf(file: string): string | undefined {
  const start = Buffer.alloc(SHEBANG_BYTES_MAX);
  let fd: number | undefined;
  try {
    fd = openSync(file, "r");
    const [, path, argument] = SHEBANG.exec(start.toString("utf8", 0, readSync(fd, start))) ?? [];
    return path?.endsWith("/env") === true ? argument : path;
  } catch {
    // A binary can be executable without being readable.
    return undefined;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

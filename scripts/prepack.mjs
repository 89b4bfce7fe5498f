/** Stops a plain `npm pack` of a workspace folder, because that tarball would work only inside this repository. */
console.error(
  "Run `npm run release -- packages` in the repository root instead. It writes the tarballs to release/.",
);
process.exitCode = 1;

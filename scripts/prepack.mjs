/** Stops a plain `npm pack` of a workspace folder, because that tarball would work only inside this repository. */
console.error("This package is packed by `npm run pack` in the repository's root: see release/.");
process.exitCode = 1;

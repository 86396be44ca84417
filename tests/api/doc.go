// Package api compares the module's exported names with those of the last release.
//
// A program that follows the manual must compile against every later release. The test runs apidiff
// on the release, which it takes from the repository's history, and on the working tree. It fails for
// every incompatible change in a package of the manual, and for a new package that is neither under
// internal/ nor listed as meant for users. Another test rejects an exported name that exposes a
// type of an internal package, because a release would fix that type in its place.
//
// The comparison needs git and a full clone, so it runs only with -release, as `make api` does.
package api

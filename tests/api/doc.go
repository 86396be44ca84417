// Package api compares the module's exported names with those of the last release.
//
// A program that compiles against a release must compile against every later one. The test runs
// apidiff on the release, which it takes from the repository's history, and on the working tree. It
// fails for every incompatible change outside tests/, and for a new package that is neither under
// internal/ nor listed as meant for users.
//
// The comparison needs git and a full clone, so it runs only with -release, as `make api` does.
package api

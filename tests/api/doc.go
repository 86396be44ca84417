// Package api compares the Go names that the manual shows with those of the last release.
//
// A program that follows the manual must keep compiling, or find its upgrade step in the changelog.
// The test runs apidiff on the release, which it takes from the repository's history, and on the
// working tree. It fails for an incompatible change in a documented package if the release's manual
// or examples show the changed name, and the changelog's new lines do not. All other names are free.
//
// The comparison needs git and a full clone, so it runs only with -release, as `make api` does.
package api

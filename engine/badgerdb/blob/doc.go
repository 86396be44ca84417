// Package blob stores bytes in append-only files and returns pointers to them. The
// engine keeps long values there: compactions then move a pointer and not the value.
//
// One goroutine at a time appends; any number of them read. The package knows neither
// keys nor rows, so it cannot tell which bytes are in use. The caller removes files and
// verifies checksums.
package blob

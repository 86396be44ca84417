// Package overlay sorts any number of changes in bounded memory, and lays them over sorted rows.
//
// A [Builder] takes the changes in order, and keeps the last of each key. Its temporary files are
// encrypted with a key that exists only in memory. Except on Windows they have no name, so they
// vanish with the process.
package overlay

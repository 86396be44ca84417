// Package textsum writes and checks the last line of the small text files in a store's directory.
//
// That line holds a checksum of all lines before it, as kv/node/FORMAT.md describes. The package
// does not know what those lines mean, and opens no file.
package textsum

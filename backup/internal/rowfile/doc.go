// Package rowfile encodes and decodes the rows of a full backup, which ../../FORMAT.md describes.
//
// The decoder accepts any input, in the memory of one row, and requires that the keys ascend. A
// [Summary] lets a restore compare a file with a cluster. Compression and encryption are left to
// package seal.
package rowfile

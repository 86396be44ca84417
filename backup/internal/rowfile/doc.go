// Package rowfile encodes and decodes the rows of a full backup, which ../../FORMAT.md describes.
package rowfile

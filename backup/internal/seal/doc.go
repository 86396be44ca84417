// Package seal compresses, encrypts and identifies the files of a backup.
package seal

// Package seal compresses, encrypts and identifies the files of a backup.
//
// A file is one zstd frame, which age encrypts if there are recipients. So a writer needs only public
// keys. The window of the compression bounds the memory of a reader, whatever its input. No error
// repeats a key. The package does not store files.
package seal

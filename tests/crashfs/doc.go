// Package crashfs is a file system that can lose power, for tests of durability.
//
// Killing a process proves nothing about durability, because the kernel's page cache
// survives it. Mount serves a directory through FUSE and keeps two images of every file:
// the visible one, and the durable one, which changes only at fsync, fdatasync or msync.
// This covers writes through a shared mapping, whose pages the kernel delivers at msync.
//
// Start with Mount, FS.Cut and Disk. After Cut, every operation fails. The Disk that it
// returns holds all synced data. The seed decides whether each unsynced 4 KiB page is
// kept, lost, or torn at 512-byte sectors. File names follow one of two models; see
// Names. A Disk can be mounted again or written to an ordinary directory.
//
// All syncs are counted. A test can make a chosen sync stall, be lost with its caller, or
// fail. After a failure the pages count as clean and never become durable, as on Linux,
// where retrying fsync is therefore unsafe.
//
// A process must not map the files that it serves: a page fault would wait for the
// process that it has stopped. Tests therefore serve the file system, and run the code
// under test in a child process.
//
// The package needs Linux, /dev/fuse and the right to mount; Available checks for them.
package crashfs

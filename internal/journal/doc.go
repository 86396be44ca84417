// Package journal lets a long command continue after it was killed.
//
// A journal is a private local file with one JSON record in each line. A record is durable when
// Append returns. A last line that a crash has left incomplete is dropped. The file is locked, so
// that a command cannot run twice at the same time.
package journal

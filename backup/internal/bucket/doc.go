// Package bucket keeps the files of backups, in a directory or on an S3-compatible service.
//
// An object is written and read whole. After a crash it is complete or absent, and it is durable
// once the call has returned. The package does not know what the objects contain.
//
// An error that the user can remove has a code of package errcode and an Advice method. A missing,
// existing or too large object has no code, because only the caller knows what that means.
package bucket

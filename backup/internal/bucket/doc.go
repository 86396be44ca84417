// Package bucket keeps the files of backups, in a directory or on an S3-compatible service.
//
// An object is written and read whole. After a crash it is complete or absent, and it is durable
// once the call has returned. The package does not know what the objects contain.
//
// An error that the user can remove has a code of package errcode and an Advice method. A missing,
// existing or too large object has no code, because only the caller knows what that means.
//
// # S3
//
// The signature and the providers of temporary credentials come from AWS's SDK. The four calls are
// our own, because the SDK's client would add more than 7 MB to the binary. They use neither
// multipart nor chunked uploads, in which compatible services differ.
//
// Open makes no request. Unlike the connections within a cluster, those to S3 use the environment's
// proxy. docs/operate/backup-s3.md lists the settings.
package bucket

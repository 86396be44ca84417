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
// The library minio-go makes the calls, follows the pages of a listing, builds the addresses, repeats
// requests and fetches credentials. An upload is a single PUT without a streaming signature, because
// compatible services differ in the other kinds. This package adds three things:
//
//   - A transport that reads each response whole, within limits of time and size, and ends the
//     retries when they cannot help. Every use of the client must go through call.run.
//   - The choice of one source of credentials, whose failure is an error.
//   - Errors that say what to do, and contain no secret.
//
// The package raises minio.DefaultRetryCap, which applies to the whole process.
//
// Open makes no request. Unlike the connections within a cluster, those to S3 use the environment's
// proxy. docs/reference/backups.md#s3-in-detail lists the settings.
package bucket

// Package newer serves the gRPC methods that the pinned kvproto lacks, beside the generated ones.
//
// Such a method passes the same unary interceptors as a generated one. Reflection does not list it,
// and it cannot be a stream.
package newer

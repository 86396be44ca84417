// Package newer serves the gRPC methods that the pinned kvproto lacks, beside the generated ones.
package newer

package contexts

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

type versionKey struct{}

// WithVersion returns the context for the requests that a store makes on behalf of a client. They
// must have the client's API version, or they would reach keys that the client's own do not.
func WithVersion(ctx context.Context, v kvrpcpb.APIVersion) context.Context {
	return context.WithValue(ctx, versionKey{}, v)
}

// Version returns the version of WithVersion, or V1.
func Version(ctx context.Context) kvrpcpb.APIVersion {
	v, _ := ctx.Value(versionKey{}).(kvrpcpb.APIVersion)
	return v
}

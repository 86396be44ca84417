package extpb

import "context"

type claimKey struct{}

// WithClaim returns a context in which a client marks its requests with the id of a restore's claim.
func WithClaim(ctx context.Context, id uint64) context.Context {
	return context.WithValue(ctx, claimKey{}, id)
}

// ClaimFrom returns the id of WithClaim, or 0.
func ClaimFrom(ctx context.Context) uint64 {
	id, _ := ctx.Value(claimKey{}).(uint64)
	return id
}

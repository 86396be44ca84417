package intake

import "context"

type parkKey struct{}

// WithPark returns the context of a request that may wait for other requests. Before it does, it
// calls park to give its room back, so that those can come in.
func WithPark(ctx context.Context, park func()) context.Context {
	return context.WithValue(ctx, parkKey{}, park)
}

// Park returns the function of WithPark, or nil.
func Park(ctx context.Context) func() {
	park, _ := ctx.Value(parkKey{}).(func())
	return park
}

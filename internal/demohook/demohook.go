package demohook

import "context"

// Stores controls the stores that run in the scheduler's process. An error has a code of package
// errcode.
type Stores interface {
	// Kill stops a store without handing over its leaders.
	Kill(ctx context.Context, id uint64) error
	// Restart starts a store that was killed.
	Restart(ctx context.Context, id uint64) error
}

type key struct{}

// With returns a context that carries s.
func With(ctx context.Context, s Stores) context.Context { return context.WithValue(ctx, key{}, s) }

// From returns the hooks of a context, or nil outside the demo.
func From(ctx context.Context) Stores {
	s, _ := ctx.Value(key{}).(Stores)
	return s
}

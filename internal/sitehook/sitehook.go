package sitehook

import "context"

// OnSite passes call the client of one cluster. For the client of a pair, that is the site that serves:
// serving ends when the site stops, and call is repeated after client.ErrNotServing.
var OnSite func(ctx context.Context, client any, call func(site any, serving context.Context) error) error

// Schedulers returns the addresses of the site that the client of a pair has chosen last.
var Schedulers func(client any) []string

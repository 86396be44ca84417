package serve

import "log/slog"

// quiet drops etcd's log records, because etcd warns about normal conditions at every first start.
// A failure of etcd is still reported, since it stops the scheduler.
type quiet struct{ slog.Handler }

// WithAttrs recognizes etcd's logger by its attribute.
func (q quiet) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "from" && a.Value.String() == "etcd" {
			return slog.DiscardHandler
		}
	}
	return quiet{q.Handler.WithAttrs(attrs)}
}

func (q quiet) WithGroup(name string) slog.Handler { return quiet{q.Handler.WithGroup(name)} }

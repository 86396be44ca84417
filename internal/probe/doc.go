// Package probe provides the parts of the HTTP status port that stores and schedulers share:
// the listener, /livez, /readyz, /metrics and /debug/pprof. Each role adds its own routes.
//
// A probe answers 200 and "ok" if all its checks pass, and 503 otherwise. It lists the failed
// checks, and with ?verbose all of them.
package probe

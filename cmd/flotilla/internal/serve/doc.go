// Package serve implements the commands that run servers: store, scheduler, gateway, demo and dev.
//
// Each of the first three reads its configuration from a file, the environment and flags (roles.go),
// and then serves until a signal or a failure ends it. Demo and dev run a whole cluster in one
// process, through package embedded. Only this package creates loggers (logging.go).
package serve

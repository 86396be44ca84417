// Package serve implements the commands that run servers: server, store, scheduler, gateway, demo
// and dev.
//
// Each of the first four reads its configuration from a file, the environment and flags (roles.go),
// and then serves until a signal or a failure ends it (service.go). The command server runs the
// other three as roles of one process (host_process.go). Demo and dev run a whole cluster in one
// process, through package embedded. Only this package creates loggers (logging.go).
package serve

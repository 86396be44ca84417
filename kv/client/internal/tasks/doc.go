// Package tasks runs the concurrent work of a client within limits. It starts tasks and waits only
// through an env.Env, so a simulation can run them.
package tasks

// Package complaint collects all errors of a configuration, so that they are reported at once.
//
// A validator adds to a List. Its error joins a Bad for each invalid value, with the key, the
// reason, and the keys that it contradicts. The package knows neither files nor lines:
// cmd/flotilla/internal/serve finds where a key was set.
package complaint

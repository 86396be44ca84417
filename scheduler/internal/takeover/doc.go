// Package takeover lets the settings survive the loss of the scheduler. A [Distributor] keeps a copy
// of them on every store, and the [Takeover] of a replacement adopts the newest.
package takeover

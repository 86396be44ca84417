// Package usage counts what a gateway serves and rejects for each user, and defines the report in
// which the gateway tells the scheduler.
//
// A gateway counts only callers who have proved that they hold a certificate or a token of the
// cluster, even if it is no longer valid. Strangers therefore leave no trace here. A [Meter] and a
// [Report] hold at most MaxUsers users, and one [Rejection] for each user and reason.
//
// Reports give ages instead of times, so that a gateway's clock does not matter.
package usage

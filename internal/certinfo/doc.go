// Package certinfo reads whom a certificate belongs to, when its folder was created, and when it
// expires.
//
// The validity of a certificate cannot tell a revoked holder from the next one of that name: it is
// backdated, counts whole seconds, and begins again at each renewal. So the authority writes the
// nanosecond at which it has created a user's folder into the subject, which the renewals of all
// releases copy. See docs/adr/0070-revoked-users.md.
package certinfo

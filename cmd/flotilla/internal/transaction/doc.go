// Package transaction commits the writes of commands. It retries after a conflict, and finds out the
// result of a commit whose outcome is unknown.
package transaction

// Package errcode defines the codes of the errors that reach users, and maps each code to an exit
// code and an HTTP status.
//
// An error type gets a code through a method that stands beside it and returns one of this
// package's constants:
//
//	// Code returns the error's code.
//	func (e *StoreNotFound) Code() string { return errcode.NotFound }
//
// A sentinel error gets one through [New]. Neither the command line nor the HTTP API needs to know
// the type: they call [Of] and [HTTPStatus].
//
// # Errors that wrap others
//
// An error may contain several codes. The one that comes first in [Table] decides, no matter how
// deeply it is wrapped. For example, a write with an unknown outcome may wrap the error that the
// cluster is unavailable, and a scheduler may be unreachable because it rejects our certificate.
// The outer error matters more in the first case, and the inner one in the second.
//
// # Adding a code
//
// Prefer an existing code, and add one only if a program would react differently to it. A code
// needs a constant and a row in the table, from which docs/reference/errors.md is generated. Once
// released, its name, exit code and HTTP status do not change. A test rejects a Code method that
// returns anything but a constant of the table.
package errcode

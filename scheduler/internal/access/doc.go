// Package access enforces the rights of users on the scheduler's ports, and changes them.
//
// Every member checks a request against its own copy of the catalog ([Port]). A member that forwards
// a request names the caller, so that the leader decides by that user and not by the member's
// certificate. A member that does not know the catalog serves only stores, schedulers and
// administrators, and accepts no changes from administrators.
//
// The leader changes the rights ([Service]), and then asks the stores and the members whether they
// enforce the result.
package access

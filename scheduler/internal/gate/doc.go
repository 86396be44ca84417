// Package gate lets a server finish the calls in flight before it closes. A call enters the gate
// and leaves it, and a closed gate admits no more. The package does not cancel any call.
package gate

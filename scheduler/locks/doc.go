// Package locks lets the scheduler end old locks for garbage collection, and the locks of one
// transaction for an administrator. It is the one place where the scheduler is a client of the stores.
//
// It finds regions and stores in the scheduler's own memory, so the scheduler need not reach its
// own advertised address. It dials each store at the address that the other stores dial, with the
// scheduler's certificate, and calls only what every client may call.
package locks

// Package claimpb holds the messages with which a restore keeps other writers out of its ranges.
//
// After a change of claim.proto, `make proto` generates this package again.
package claimpb

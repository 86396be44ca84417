// Package figurespb holds the messages with which the scheduler asks a store what it has served.
//
// After a change of figures.proto, `make proto` generates this package again.
package figurespb

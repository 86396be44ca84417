// Package waitpb holds the messages with which stores find deadlocks together.
//
// After a change of wait.proto, `make proto` generates this package again.
package waitpb

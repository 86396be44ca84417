// Package workers runs the commands that arrive on a stream, in a store or a gateway, on goroutines.
//
// A Pool starts each task at once. A frame may name hundreds of regions, and a goroutine for
// each would cost more than its command. So Runs joins small groups of commands, and InTurn serves
// those that hardly ever wait on one goroutine.
package workers

// Package exploration runs switches between two sites in virtual time. It has only tests.
//
// The decisions are the product's: package role changes the catalogs, and package promotion leads each run
// of flotilla standby promote. The keys, the backup jobs, the buckets and the followers are models.
//
// A seed chooses what an operator does, in any order and with several commands at once: demotions,
// cancelled switches, reloads, and promotions of every kind. Each command may be killed or paused at every
// step, and may lose the response to a request. Meanwhile clocks are wrong and jump, files arrive late or
// never, and jobs stop. In the end the faults cease, and a planned switch must succeed.
//
// # Checks
//
//   - A planned promotion has every write that the source had acknowledged when the command began, or fails.
//     A command that was delayed also has those from well before its end.
//   - A promoted cluster has the keys of one moment, and no layer is applied to rows that a promotion has changed.
//   - Its timestamps exceed the source's, if the clocks are as the operator has said.
//   - Its number exceeds the other site's, and a rehearsal takes none.
//   - Every command ends, and of two sites that serve, the one with the lower number stops.
//
// No command can notice a cancelled switch if both a clock and the files mislead it, and the operator does
// not give the timestamp of the last demotion. These losses are only counted:
//
//   - The source's clock is too far ahead, and every layer that the command sees is late enough to hide that.
//   - The operator tells the command to ignore the clocks, repeats an earlier timestamp, and layers are late.
//
// To run more seeds, or one:
//
//	go test ./scheduler/internal/standby/exploration -seeds 100000
//	go test ./scheduler/internal/standby/exploration -seed 7 -seeds 1
package exploration

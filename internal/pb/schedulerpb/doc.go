// Package schedulerpb holds the scheduler's service for the calls that PD's protocol lacks.
//
// After a change of scheduler.proto, `make proto` generates this package again.
package schedulerpb

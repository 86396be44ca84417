// Package testlength decides which tests the quick run of `make check` leaves out.
//
// Both `make check` and `make race` pass -short, for different reasons. The first must end within
// seconds, so it skips every test that takes long. The second only wants fewer repetitions: the
// tests that start whole stores and clusters are the ones that the race detector should see. A test
// therefore asks testing.Short how much to do, and calls SkipIfShort if it takes more than about a
// second.
package testlength

// Package outagehook gives stores a call of scheduler/client that is not part of its public API.
package outagehook
